// Ways to write an environment file.

/** Each file, and the value of its variable A. */
export const readableFiles: readonly (readonly [string, string])[] = [
  ['A=on', 'on'],
  ['A=\n', ''],
  ['  A = on  \r\n', 'on'],
  ['B=1\rA=on\r', 'on'],
  ['; B\n\n  # A=off\nA=off\nA=on\n', 'on'],
  ['A=on # closed\n', 'on # closed'],
  ['A="on" # closed\n', 'on# closed'],
  [`A='a "b" \\c' "d"\n`, 'a "b" \\cd'],
  ['A="a\\"b\\\\c\\$d\\e"\n', 'a"b\\c$d\\e'],
  ['A="one\nB=two"\n', 'one\nB=two'],
  ['A=one\\\ntwo\n', 'onetwo'],
  ['A=c:\\dir\\ \n', 'c:dir '],
  [`A=it's "so"\n`, `it's "so"`],
  ['A=$HOME/~/%h\n', '$HOME/~/%h'],
  ['A=“on”\n', '“on”'],
]

export const misreadFiles: readonly (readonly [string, RegExp])[] = [
  ['B=1\nexport A=hush\n', /^f, line 2: .*"export"/],
  ['\ufeffA=hush\r\n', /line 1: .*byte order mark/],
  ['B="1\n2"\r\nA: hush\n', /line 3: systemd ignores this line/],
  ['B="hush\nBACKUP_FORGET="off"\n', /line 1: a quote is not closed/],
  ['set A=hush\n', /line 1: systemd ignores/],
  ['A-B=hush\n', /line 1: systemd ignores/],
  ['\u00a0A=hush\n', /line 1: systemd ignores/],
  ['[Service]\nA=hush\n', /line 1: systemd ignores/],
  ['# c:\\\nA=hush\n', /line 1: .*continues a comment/],
  ['B="hush\nA=on\n', /line 1: a quote is not closed/],
  [Buffer.from('A=on\nB=hush\xe9\n', 'latin1').toString(), /line 2: .*only UTF-8/],
  [Buffer.from('\ufeffA=hush\n', 'utf16le').toString(), /line 1: .*only UTF-8/],
]
