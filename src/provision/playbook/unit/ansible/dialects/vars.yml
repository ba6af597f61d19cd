n: 5
same_n: '{{ n }}'
next_n: '{{ n + 1 }}'
numbers: [1, 2]
nothing: []
words: a b
word_no: 'no'
is_five: n == 5
is_six: n == 6
rendered_list: '[{{ n }}, 2]'
constant_list: '[1, 2]'
broken: '{{ absent }}'
