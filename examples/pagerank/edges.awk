# From a package catalogue to CSV: a line for each package that another depends on, alternatives included.
BEGIN { print "source,target" }
$1 == "Package:" { package = $2 }
$1 == "Depends:" || $1 == "Pre-Depends:" {
    sub(/^[^ ]* /, "")
    count = split($0, targets, /[,|] */)
    for (i = 1; i <= count; i++) {
        sub(/[ :(].*/, "", targets[i])
        print package "," targets[i]
    }
}
