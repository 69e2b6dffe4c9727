# The combiner and the reducer: the lines of one word come together, and become one line with their sum.
BEGIN { FS = OFS = "\t" }
NR > 1 && $1 "" != word { print word, sum; sum = 0 }
{ word = $1 ""; sum += $2 }
END { if (NR > 0) print word, sum }
