# Runs shrink.cjs, which the job passes in a variable.
exec node -e "$SHRINK_PROGRAM" "$@"
