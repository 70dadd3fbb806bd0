# What the scripts that write package metadata share.
# shellcheck shell=bash

# shellcheck disable=SC2034
homepage=https://github.com/shoal-llm/shoal

fill() { # TEMPLATE [NAME VALUE]…: prints the template with each @NAME@ replaced; a value is taken as plain text
  local text filled
  text=$(cat "$1")
  shift
  while [ $# -gt 0 ]; do
    filled=
    while [[ $text = *"@$1@"* ]]; do
      filled=$filled${text%%"@$1@"*}$2
      text=${text#*"@$1@"}
    done
    text=$filled$text
    shift 2
  done
  printf '%s\n' "$text"
}
