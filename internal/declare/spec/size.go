package spec

import "bytes"

const (
	// maxNodes bounds the keys and values of all files. The parser builds a whole document in memory,
	// at about 200 bytes for each, so they are counted before it runs.
	maxNodes = 2_000_000
	// maxEntries bounds a list, whose entries take more memory than their few nodes.
	maxEntries = 200_000
)

// estimateNodes counts the lines and separators of YAML, but not those in a text such as a schema.
func estimateNodes(data []byte) (nodes int) {
	const none = -1
	blockKey := none // the column of the key whose block of text is being skipped
	for line := range bytes.Lines(data) {
		content := bytes.TrimSpace(line)
		indentation := len(line) - len(bytes.TrimLeft(line, " "))
		inBlock := blockKey != none && indentation > blockKey
		if len(content) == 0 || content[0] == '#' || inBlock {
			continue
		}
		nodes += 1 + countSeparators(content)
		blockKey = none
		header := bytes.TrimRight(content, "+-123456789")
		if bytes.HasSuffix(header, []byte(": |")) || bytes.HasSuffix(header, []byte(": >")) {
			blockKey = len(line) - len(bytes.TrimLeft(line, " -"))
		}
	}
	return nodes
}

func countSeparators(line []byte) (count int) {
	var quote byte
	atValue := true // a quote within a plain value is an ordinary character
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case quote == '"' && c == '\\':
			i++
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case atValue && (c == '"' || c == '\''):
			quote = c
		case bytes.IndexByte([]byte(":,[{\r"), c) >= 0, atValue && c == '-':
			count++
			atValue = true
		case c != ' ':
			atValue = false
		}
	}
	return count
}
