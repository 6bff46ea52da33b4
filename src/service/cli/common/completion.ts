/**
 * `quorate completion`: prints a script that completes the command in a shell. The script contains
 * none of its commands and options: at each tab it gets them from `quorate suggest`. So it
 * remains valid when they change.
 */

import { kind } from './arguments.ts';
import { command } from './command.ts';
import { print } from './context.ts';
import { oneOf } from './parameters.ts';
import { suggest } from './usage.ts';

const completion = command({
  description: 'print a script that completes commands in bash, zsh or fish',
  parameters: { '<shell>': oneOf(['bash', 'zsh', 'fish'])('bash, zsh or fish') },
  notes: `
Put one of these into ~/.bashrc or ~/.zshrc:
  source <(quorate completion bash)
  source <(quorate completion zsh)        # after compinit

Put this into ~/.config/fish/config.fish:
  quorate completion fish | source`,
  run: ({ shell }) => print({ bash, zsh, fish }[shell].trim()),
});

const suggestNext = command({
  description: 'print the possible next arguments, for the scripts',
  hidden: true,
  parameters: { '[args...]': kind.text('') },
  customize: (parser) => parser.allowUnknownOption(),
  run({ args }, _context, parser) {
    const { candidates, files } = suggest(parser.parent ?? parser, args);
    for (const { word, help } of candidates) print(`${word}\t${help}`);
    // The line `:files` or `:directories` tells the completion scripts to offer such names too.
    if (files !== 'none') print(`:${files}`);
  },
});

/** The commands for completion. */
export const completionCommands = { completion, suggest: suggestNext };

// The completion script for bash. It avoids `mapfile` and tolerates a missing `compopt`, because
// macOS still has bash 3.2.
const bash = `
# Completes quorate in bash: source <(quorate completion bash)
_quorate() {
  local word help file
  COMPREPLY=()
  while IFS=$'\\t' read -r word help; do
    case $word in
      :files | :directories)
        compopt -o filenames 2>/dev/null
        while IFS= read -r file; do
          COMPREPLY+=("$file")
        done < <(compgen -"$([ "$word" = :directories ] && echo d || echo f)" -- "$2")
        ;;
      *) COMPREPLY+=("$word") ;;
    esac
  done < <("$1" suggest -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -F _quorate quorate
`;

const zsh = `
#compdef quorate
# Completes quorate in zsh: source <(quorate completion zsh), or as the file _quorate in fpath
_quorate() {
  local -a found
  local word help files
  while IFS=$'\\t' read -r word help; do
    case $word in
      :files) files=-f ;;
      :directories) files=-/ ;;
      *) found+=("\${word//:/\\\\:}:$help") ;;
    esac
  done < <("\${(Q)words[1]}" suggest -- "\${(@Q)words[2,CURRENT]}" 2>/dev/null)
  (( $#found )) && _describe -o quorate found
  [[ -n $files ]] && _path_files $files
}
if [[ $funcstack[1] == _quorate ]]; then _quorate "$@"; else compdef _quorate quorate; fi
`;

const fish = `
# Completes quorate in fish: quorate completion fish | source
function _quorate
  set -l words (commandline --tokenize --cut-at-cursor --current-process)
  set -l word (commandline --current-token --cut-at-cursor)
  for line in ($words[1] suggest -- $words[2..] "$word" 2>/dev/null)
    switch $line
      case :files
        __fish_complete_path $word
      case :directories
        __fish_complete_directories $word
      case '*'
        echo $line
    end
  end
end
complete --command quorate --no-files --arguments '(_quorate)'
`;
