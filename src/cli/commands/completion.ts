// `diseq completion`: generates a shell completion script from the command definitions.
import { Argument, type Command, type Option } from 'commander'
import { type CommonOptions, type Context, newCommand, shownCommands } from '../command.ts'

const shells = ['bash', 'zsh', 'fish'] as const
type Shell = (typeof shells)[number]

export function addCompletionCommand(program: Command, { terminal }: Context): void {
  newCommand(
    program,
    'completion',
    'print a shell completion script; for bash: source <(diseq completion bash)',
  )
    .addArgument(new Argument('<shell>', 'the shell').choices(shells))
    .action((shell: Shell, { json }: CommonOptions) => {
      const script = scriptFor(shell, program)
      terminal.print(json ? JSON.stringify({ shell, script }) : script)
    })
}

/** A command path (`signing resume`) and the subcommands and options that can follow it. */
interface CommandLevel {
  readonly words: string
  readonly commands: readonly string[]
  readonly options: readonly ShownOption[]
}

interface ShownOption {
  readonly flag: string
  /** The allowed values: empty if they are not enumerated, undefined if the option takes no value. */
  readonly values: readonly string[] | undefined
}

function levelsOf(command: Command, words = ''): CommandLevel[] {
  const shown = shownCommands(command)
  const names = shown.map((child) => child.name())
  const options = command.createHelp().visibleOptions(command).flatMap(shownOption)
  const below = shown.flatMap((child) => levelsOf(child, `${words} ${child.name()}`.trim()))
  return [{ words, commands: names, options }, ...below]
}

function shownOption({ long, required, optional, argChoices = [] }: Option): ShownOption[] {
  if (!long) return []
  return [{ flag: long, values: required || optional ? argChoices : undefined }]
}

function scriptFor(shell: Shell, program: Command): string {
  const levels = levelsOf(program)
  switch (shell) {
    case 'bash':
      return bashScript(levels)
    case 'zsh':
      return `#compdef diseq\nautoload -U +X bashcompinit && bashcompinit\n${bashScript(levels)}`
    case 'fish':
      return fishScript(levels)
  }
}

/** When there are no candidates, the shell falls back to its own file name completion, which handles spaces and
 *  quotes. */
function bashScript(levels: readonly CommandLevel[]): string {
  const next = levels.map(({ words, commands, options }) => {
    const following = [...commands, ...options.map(({ flag }) => flag)]
    return `    '${words}') next='${following.join(' ')}' ;;`
  })
  const values = levels.flatMap(({ words, options }) =>
    options.flatMap(({ flag, values: choices }) =>
      choices === undefined ? [] : [`    '${words} ${flag}') printf '%s' '${choices.join(' ')}' ;;`],
    ),
  )
  return `_diseq() {
  local current=\${COMP_WORDS[COMP_CWORD]} before=\${COMP_WORDS[COMP_CWORD-1]} place='' next='' word
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case "$word" in -*) ;; *) [ -n "$(_diseq_next "$place \${word}")" ] && place="\${place:+$place }$word" ;; esac
  done
  next=$(_diseq_values "$place $before") || next=$(_diseq_next " $place")
  COMPREPLY=($(compgen -W "$next" -- "$current"))
}
_diseq_values() {
  case "$1" in
${values.join('\n')}
    *) return 1 ;;
  esac
}
_diseq_next() {
  local next='' place=\${1# }
  case "$place" in
${next.join('\n')}
  esac
  printf '%s' "$next"
}
complete -o default -F _diseq diseq`
}

function fishScript(levels: readonly CommandLevel[]): string {
  return levels
    .flatMap(({ words, commands, options }) => {
      const condition =
        words === ''
          ? '__fish_use_subcommand'
          : words
              .split(' ')
              .map((word) => `__fish_seen_subcommand_from ${word}`)
              .join('; and ')
      return [
        ...commands.map((name) => `complete -c diseq -f -n '${condition}' -a ${name}`),
        ...options.map(({ flag, values }) => {
          const value =
            values === undefined ? '' : values.length === 0 ? ' -r' : ` -x -a '${values.join(' ')}'`
          return `complete -c diseq -n '${condition}' -l ${flag.slice(2)}${value}`
        }),
      ]
    })
    .join('\n')
}
