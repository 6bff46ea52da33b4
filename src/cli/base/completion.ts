/**
 * `quorate completion`: prints a script that completes the command in a shell. The script contains
 * none of its words: at each tab it gets the possible next ones from `quorate suggest`. So it
 * remains valid when they change.
 */

import { Argument, type Command } from 'commander';
import { print } from './context.js';
import { type Suggestions, suggest } from './usage.js';

/** Adds the command. @param program its commands and options are completed */
export function addCompletion(program: Command): void {
  program
    .command('completion')
    .description('print a script that completes commands in bash, zsh or fish')
    .addArgument(new Argument('<shell>', 'bash, zsh or fish').choices(Object.keys(scripts)))
    .addHelpText('after', examples)
    .action((shell: keyof typeof scripts) => print(scripts[shell].trim()));
  program
    .command('suggest', { hidden: true })
    .description('print the possible next words, for the scripts')
    .argument('[words...]')
    .allowUnknownOption()
    .action((words: readonly string[]) => {
      const { words: found, files } = suggest(program, words);
      for (const { word, help } of found) print(`${word}\t${help}`);
      if (files !== 'none') print(directives[files]);
    });
}

/** Output that makes the scripts complete names of files. */
const directives: Readonly<Record<Exclude<Suggestions['files'], 'none'>, string>> = {
  files: ':files',
  directories: ':directories',
};

const examples = `
Put one of these into ~/.bashrc or ~/.zshrc:
  source <(quorate completion bash)
  source <(quorate completion zsh)        # after compinit

Put this into ~/.config/fish/config.fish:
  quorate completion fish | source`;

// The oldest bash in wide use is the 3.2 of macOS: no mapfile, no compopt.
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

const scripts = { bash, zsh, fish } as const;
