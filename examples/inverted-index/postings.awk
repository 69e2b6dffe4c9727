# The mapper: a line "WORD<tab>FILE" for each word of the split, once.
BEGIN { file = ENVIRON["mapreduce_map_input_file"]; sub(/.*\//, "", file) }
{
    count = split(tolower($0), words, /[^a-z]+/)
    for (i = 1; i <= count; i++)
        if (words[i] != "" && !seen[words[i]]++) print words[i] "\t" file
}
