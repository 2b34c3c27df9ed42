package file

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"

	"weir/internal/text/textfile"
)

// onlyDocument returns the YAML document of a text. A second one is an error, as are aliases.
func onlyDocument(text []byte) (*yaml.Node, *Problem) {
	decoded, err := textfile.Decode(text)
	if err != nil {
		p := parseYAMLError(err)
		return nil, &p
	}
	var root yaml.Node
	documents := yaml.NewDecoder(strings.NewReader(decoded))
	err = documents.Decode(&root)
	if errors.Is(err, io.EOF) {
		return nil, &Problem{0, "the file is empty"}
	}
	var second yaml.Node
	if err == nil {
		err = documents.Decode(&second)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		p := parseYAMLError(err)
		p.Line = findSyntaxError(p.Line, decoded)
		p = explainSyntax(p, decoded)
		return nil, &p
	}
	if len(second.Content) > 0 && second.Content[0].Tag != "!!null" {
		return nil, &Problem{second.Content[0].Line, "a second YAML document begins here, after ---: " +
			"put everything into one document"}
	}
	if alias := findAlias(&root); alias != nil {
		return nil, &Problem{alias.Line, "anchors and aliases are not supported"}
	}
	return root.Content[0], nil
}

// maxSearchedLines bounds the time of findSyntaxError.
const maxSearchedLines = 2000

// findSyntaxError returns the line of a syntax error. For many errors the parser reports where the
// list or mapping begins that contains the line. But the text before that line is valid YAML.
func findSyntaxError(reported int, text string) int {
	lines := strings.SplitAfter(text, "\n")
	if len(lines) > maxSearchedLines {
		return reported
	}
	end := len(text)
	for i := len(lines) - 1; i >= 0; i-- {
		end -= len(lines[i])
		if isValidYAML(text[:end]) {
			return i + 1
		}
	}
	return reported
}

func isValidYAML(text string) bool {
	documents := yaml.NewDecoder(strings.NewReader(text))
	for {
		var n yaml.Node
		if err := documents.Decode(&n); err != nil {
			return errors.Is(err, io.EOF)
		}
	}
}

// clusterNodes returns the elements of the list of clusters.
func clusterNodes(root *yaml.Node) []*yaml.Node {
	if _, list := lookup(root, "clusters"); list != nil {
		return list.Content
	}
	return nil
}

// lookup returns the key of a mapping and its value. Both are nil if n is not a mapping or lacks
// the key.
func lookup(n *yaml.Node, name string) (key, value *yaml.Node) {
	if n.Kind != yaml.MappingNode {
		return nil, nil
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == name {
			return n.Content[i], n.Content[i+1]
		}
	}
	return nil, nil
}

// lineOf returns the line of a key below n, which path leads to. If a key of the path is missing,
// it returns the line of the key before it, or that of n.
func lineOf(n *yaml.Node, path ...string) int {
	line := n.Line
	for _, name := range path {
		key, value := lookup(n, name)
		if key == nil {
			break
		}
		line = key.Line
		n = value
	}
	return line
}

// findAlias returns the first alias in n, or nil.
func findAlias(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n
	}
	for _, element := range n.Content {
		if alias := findAlias(element); alias != nil {
			return alias
		}
	}
	return nil
}

// parseYAMLError converts an error of the yaml package, and extracts its line number.
func parseYAMLError(err error) Problem {
	text := strings.TrimPrefix(err.Error(), "yaml: ")
	var line int
	if n, _ := fmt.Sscanf(text, "line %d:", &line); n == 1 {
		_, text, _ = strings.Cut(text, ": ")
	}
	return Problem{line, text}
}

// explainSyntax adds the usual reason to the parser's words. It replaces them for characters that
// look like spaces, or that belong to a page that the text was copied from. The parser reports the
// line of such a character or one before it.
func explainSyntax(p Problem, text string) Problem {
	for i, line := range strings.Split(text, "\n") {
		if p.Line > 0 && i > p.Line {
			break
		}
		indent := line[:len(line)-len(strings.TrimLeft(line, " \t"))]
		switch {
		case strings.Contains(indent, "\t"):
			return Problem{i + 1, "this line is indented with a tab: YAML allows only spaces"}
		case strings.Contains(line, "\u00a0"):
			return Problem{i + 1, "this line contains a no-break space: replace it with a space"}
		case strings.HasPrefix(line, "```"):
			return Problem{i + 1, "this line is Markdown, not YAML: remove it"}
		case i+1 == p.Line && strings.Contains(line, "${"):
			p.Text += ": variables such as ${NAME} are not expanded"
			return p
		}
	}
	if p.Text == "did not find expected key" || p.Text == "did not find expected '-' indicator" {
		p.Text += ": the indentation of this line matches no line above it"
	}
	return p
}
