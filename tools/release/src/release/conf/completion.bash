# Completion for a millrace command on the PATH. Source this file from Bash or Zsh, or install it as
# /usr/share/bash-completion/completions/millrace.
source <(millrace completion)
