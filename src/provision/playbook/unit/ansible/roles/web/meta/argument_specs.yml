argument_specs:
  main:
    short_description: Serves pages
    options:
      number: {type: int, required: true}
      kind: {type: str, choices: [a, b], default: a}
      more: {type: dict, options: {x: {type: int, required: true}}}
