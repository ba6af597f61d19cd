FILTERS = dict(described=lambda value: [ascii(value), value], b64encode=lambda value: "own")


class FilterModule:
    def filters(self):
        return FILTERS
