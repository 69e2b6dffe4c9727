# The reducer: one line for each word, with its files separated by commas.
BEGIN { FS = OFS = "\t" }
NR > 1 && $1 "" == word { files = files "," $2; next }
NR > 1 { print word, files }
{ word = $1 ""; files = $2 }
END { if (NR > 0) print word, files }
