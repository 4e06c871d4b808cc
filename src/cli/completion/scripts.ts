/**
 * The completion scripts. Each passes the line up to the cursor to `skein __complete`, so a saved
 * script stays right after an upgrade. It calls the program as typed, which may be a checkout's.
 * The answer has a line `<word><tab><description>` for each candidate, or is the line `:files`.
 */

export const COMPLETE_COMMAND = '__complete';
export const FILES_ANSWER = ':files';

export const COMPLETION_SCRIPTS = {
  // Bash splits words at = and :, so the script also passes $2, the part that Bash will replace. If
  // the program is typed as a quoted path such as '/my tools/skein', Bash keeps the quotes, both in
  // $1 and in the name by which it looks up the completion. So the names with a trailing quote are
  // registered too, and xargs removes the quotes from $1 without evaluating anything.
  bash: `_skein() {
  local word about program
  program=$(xargs printf %s <<< "$1" 2>/dev/null)
  COMPREPLY=()
  while IFS=$'\\t' read -r word about; do
    if [[ $word == ${FILES_ANSWER} ]]; then compopt -o default 2>/dev/null; else COMPREPLY+=("$word"); fi
  done < <("\${program/#\\~/"$HOME"}" ${COMPLETE_COMMAND} -- "\${COMP_LINE:0:COMP_POINT}" "$2" 2>/dev/null)
}
complete -F _skein skein "skein'" 'skein"'
`,
  zsh: `#compdef skein
_skein() {
  local program=\${(Q)words[1]} tab=$'\\t'
  local -a answer
  answer=(\${(f)"$(\${program/#\\~/$HOME} ${COMPLETE_COMMAND} -- "\${words[1,CURRENT-1]} $PREFIX" 2>/dev/null)"})
  if [[ $answer[1] == ${FILES_ANSWER} ]]; then
    compset -P '--*='
    _files
  else
    answer=(\${\${answer//:/\\\\:}/$tab/:})
    _describe skein answer
  fi
}
if [[ $funcstack[1] == _skein ]]; then _skein; else compdef _skein skein; fi
`,
  fish: `function __skein_complete
  set -l program (string replace -r '^~' $HOME -- (commandline -opc)[1])
  set -l answer ($program ${COMPLETE_COMMAND} -- (commandline -pc | string collect) 2>/dev/null)
  if test "$answer" = ${FILES_ANSWER}
    set -l flag (commandline -tc | string match -r '^--[^=]*=')
    set -l paths (__fish_complete_path (commandline -tc | string replace -r '^--[^=]*=' ''))
    string join \\n -- "$flag"$paths
  else
    string join \\n -- $answer
  end
end
complete -c skein -f -a '(__skein_complete)'
`,
} as const;
