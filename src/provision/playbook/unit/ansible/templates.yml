# Values of templates, filters, tests and lookups. Ansible and mesoform must give the same results.
- hosts: HOST
  gather_facts: no
  vars:
    n: 5
    s: "a b"
    flag: yes
    none_var: null
    list: [3, 1, 2, 1]
    map: {b: 1, a: {x: [1, 2]}, c: "{{ n }}"}
    items: [{name: x, port: 1, on: yes}, {name: y, port: 2}, {name: z, port: 3, on: no}]
    path: /etc/app/conf.d/site.conf
    url: https://user:pw@example.com:8080/a/b?x=1#frag
    r: {rc: 1, changed: true, failed: true, results: []}
    lines: "a\n\nb\n"
    long: "{{ (['word'] * 30) | join(' ') }}"
  tasks:
    - name: values
      copy:
        dest: OUT/templates.json
        content: "{{ values | to_nice_json }}"
      vars:
        values:
          native: "{{ n }}"
          text: "{{ n }} "
          arithmetic: "{{ [n + 1, n // 2, n % 3, n ** 2, n / 2, -n, n > 4 and flag] }}"
          python: "x {{ [none, true, 'a', {'k': 1.5}] }}"
          empty: "<{{ none_var }}>"
          inline: "{{ 'y' if flag else 'n' }}"
          chained: "{{ map.absent.key | default('d') }}"
          replaced: "{{ '' | default('d', true) }}"
          defined: "{{ [map.a.x is defined, map.q is defined, absent is undefined, 'a' in map, 'z' not in map] }}"
          slices: "{{ [list[1:], list[-1], s[0:2], list[::-1], s[::2]] }}"
          strings: "{{ [s.split(' '), s.upper(), s.startswith('a'), s.replace('a', 'x'), 'a-b'.split('-') | join('+')] }}"
          format: "{{ ['%s:%02d' | format(s, n), '{0}-{1}'.format(s, n), 'a' ~ n] }}"
          sorted: "{{ [list | sort, list | unique, list | max, list | min, list | sum, list | length, list | reverse | list] }}"
          mapped: "{{ items | map(attribute='name') | list }}"
          selected: "{{ items | selectattr('on', 'defined') | selectattr('on') | map(attribute='port') | list }}"
          rejected: "{{ [1, 2, 3] | reject('odd') | list }}"
          joined: "{{ list | join(',') }}"
          dict: "{{ map | dict2items | map(attribute='key') | list }}"
          undict: "{{ items | items2dict(key_name='name', value_name='port') }}"
          combined: "{{ map | combine({'a': {'y': 1}}, recursive=true) }}"
          sets: "{{ [list | union([9]), list | difference([1]), list | intersect([1, 2]), [1] | symmetric_difference([2])] }}"
          flat: "{{ [[1, [2, [3]]] | flatten, [[1, [2, [3]]]] | flatten(levels=1)] }}"
          zipped: "{{ [1, 2] | zip(['a', 'b']) | list }}"
          product: "{{ [1, 2] | product(['a']) | list }}"
          json: "{{ [map | to_json, '{\"a\": [1]}' | from_json] }}"
          yaml: "{{ items | to_nice_yaml }}"
          yaml2: "{{ map | to_yaml }}"
          from_yaml: "{{ 'a: [1, yes]' | from_yaml }}"
          base64: "{{ ['äb' | b64encode, 'w6Ri' | b64decode] }}"
          hash: "{{ ['a' | hash('sha1'), 'a' | hash('sha256'), 'a' | checksum] }}"
          paths: "{{ [path | basename, path | dirname, path | splitext, 'a' | dirname, '~x/y' | basename] }}"
          url: "{{ [url | urlsplit('hostname'), url | urlsplit('port'), url | urlsplit('query'), url | urlsplit('path')] }}"
          quote: "{{ ['a b' | quote, 'ab' | quote, \"it's\" | quote] }}"
          regex: "{{ ['a1b22' | regex_replace('[0-9]+', '#'), 'a1b22' | regex_search('b([0-9]+)', '\\1'), 'a1b22' | regex_findall('[0-9]+'), 'a.b' | regex_escape, 'x' | regex_search('y')] }}"
          groups: "{{ 'k=v' | regex_replace('(?P<a>.)=(.)', '\\2-\\g<a>') }}"
          truth: "{{ ['yes' | bool, 'no' | bool, 'on' | bool, 'x' | bool, 1 | bool] }}"
          ternary: "{{ [flag | ternary('a', 'b'), none | ternary('a', 'b', 'c')] }}"
          numbers: "{{ ['5' | int, 'x' | int, 'x' | int(7), '1.5' | float, 2.567 | round(1), 3.7 | int, 'ff' | int(base=16)] }}"
          versions: "{{ ['1.10' is version('1.9', '>'), '2.0' is version('2.0', '=='), '1.0' is version('1.0.1', 'lt')] }}"
          tests: "{{ [r is failed, r is changed, r is succeeded, r is skipped, s is match('a'), s is search('b'), s is match('b'), [1] is subset([1, 2]), [1, 2] is contains(1)] }}"
          kinds: "{{ [n is number, s is string, map is mapping, list is sequence, none is none, n is odd] }}"
          human: "{{ [1536 | human_readable, '1K' | human_to_bytes, 10 | human_readable] }}"
          uuid: "{{ 'a' | to_uuid }}"
          type: "{{ [n | type_debug, s | type_debug, list | type_debug, map | type_debug, flag | type_debug] }}"
          sequence: "{{ [query('sequence', 'start=1 end=5 stride=2'), query('sequence', '2-4:h%02d')] }}"
          lookups: "{{ [lookup('items', [1, 2]), query('dict', {'a': 1}), query('nested', [1, 2], ['a']), query('together', [1, 2], [3]), query('indexed_items', ['a'])] }}"
          subelements: "{{ [{'a': 1, 'l': [2, 3]}] | subelements('l') }}"
          vars: "{{ lookup('vars', 'n') }}"
          trimmed: "{{ [' a ' | trim, 'abc' | first, 'abc' | last, 'a b' | title, 'ab' | capitalize] }}"
          extracted: "{{ ['a', 'b'] | map('extract', {'a': 1, 'b': 2}) | list }}"
          comment: "{{ 'a' | comment }}"
          seeded: "{{ [59 | random(seed='host1'), ['x', 'y', 'z'] | random(seed='b'), [1, 2, 3, 4] | shuffle(seed='h'), 24 | random(2, 3, seed='h')] }}"
          unique: "{{ [['a', 'B', 'b'] | unique, ['a', 'A'] | unique(case_sensitive=true)] }}"
          indented: "{{ lines | indent(2) }}"
          folded: "{{ {'long': long, 'lines': [lines, '2020-01-01']} | to_nice_yaml }}"
          folded2: "{{ {'l': [lines, long], 'm': {'n': 1}, 'numbers': range(40) | list} | to_yaml }}"
          unsorted: "{{ {'b': 1, 'a': long} | to_nice_yaml(indent=2, width=1000, sort_keys=false) }}"
          pairs: "{{ [dict(['a', 'b'] | zip([1, 2])), dict(a=1)] }}"
          methods: "{{ ['abc'.index('c'), 'a-b-c'.rsplit('-', 1), 'v1'.removeprefix('v'), '5'.zfill(3), [1, 2].index(2), 'a=b'.partition('=')] }}"
          once: "{{ 'aXbX' | replace('X', 'y', 1) }}"
          semantic: "{{ ['1.2.3-rc1' is version('1.2.3', '<', version_type='semver'), map is sequence] }}"
          connection: "{{ [ansible_host, ansible_connection, ansible_play_hosts, ansible_facts] }}"
          subitems: "{{ query('subelements', [{'n': 1, 'l': [2]}], 'l') }}"
          brackets: "{% for x in 'a', 'b' %}{{ x }}{% endfor %}"
          defaults: "{{ [absent.a | d, absent.a |  d('x'), map['q' ~ 'r'].a | default(1), (items | selectattr('port', 'gt', 9) | first).name | d('none')] }}"
          defaults_on_lines: "{{ absent.a\n  |\td('x') }}"
          block: "{% if flag %}{{ list }}{% else %}none{% endif %}"
          block_of_one_item: "{% for item in items %}{% if item.port == 2 %}{{ item }}{% endif %}{% endfor %}"
          empty_block: "{% if not flag %}x{% endif %}"
          empty_neighbour: "{{ '' }}{{ n }}"
          built: |
            {% set built = [] %}
            {% for item in items %}
            {%   set _ = built.append(item.port * 2) %}
            {% endfor %}
            {{ built }}
          lines_at_end: ["{{ n }}\n", "{{ s }}\n", "{{ lines }}\n", "x {{ lines }}\n\n", "{% if flag %}x{% endif %}\n"]
          commas: "{% for item in items %}{{ item.name }}{{ ', ' if not loop.last }}{% endfor %}"
          nested_attributes: "{{ [items | selectattr('a.b', 'defined') | list, items | map(attribute='a.b', default=1) | list, items | rejectattr('a.b', 'defined') | map(attribute='name') | list] }}"
          mapped_with_names: "{{ [map] | map('ansible.builtin.combine', {'a': {'y': 1}}, recursive=true) | list }}"
          selected_by_collection: "{{ ['ab', 'b'] | select('ansible.builtin.match', 'a') | list }}"
          sorted_pairs: "{{ {'a': 2, 'b': 1} | dictsort(false, 'value') }}"
          query: "{{ [{'a/b': 'x y', 'c': 'ä&~'} | urlencode, 'a/b c~' | urlencode] }}"
          document: "{{ {'a': 1} | to_nice_yaml(explicit_start=true) }}"
