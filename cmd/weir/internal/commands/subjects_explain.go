package commands

import (
	"cmp"
	"strings"

	"weir/internal/text/lazyregexp"
	"weir/schema/remote"
)

// How Confluent's registry and Weir's write what a schema was compared with.
var (
	reasonVersion = lazyregexp.New(`\{oldSchemaVersion: (\d+)\}`)
	reasonLevel   = lazyregexp.New(`compatibility: '(BACKWARD|FORWARD|FULL)(_TRANSITIVE)?'\}`)
)

var levelMeanings = map[string]string{
	"BACKWARD": "consumers with the new schema must be able to read old records",
	"FORWARD":  "consumers with the old schema must be able to read new records",
	"FULL":     "consumers with either schema must be able to read the records of the other",
}

// explainReasons returns a registry's reasons as sentences. Those in an unknown format stay as they are.
// setLevel is the command that changes the compatibility level.
func explainReasons(reasons []string, setLevel string) (lines []string) {
	for _, text := range reasons {
		text, _, _ = strings.Cut(text, "{oldSchema:") // the whole text of the other version
		problems := remote.ParseProblems(text)
		for _, p := range problems {
			line := cmp.Or(p.Description, strings.ToLower(strings.ReplaceAll(p.Type, "_", " ")))
			if strings.Contains(p.Details, ": ") { // other details repeat a name
				line += " (" + p.Details + ")"
			}
			lines = append(lines, line+".")
		}
		if problems == nil && text != "" && !reasonVersion().MatchString(text) && !reasonLevel().MatchString(text) {
			lines = append(lines, text)
		}
	}
	all := strings.Join(reasons, "\n")
	if version := reasonVersion().FindStringSubmatch(all); version != nil {
		lines = append(lines, "The old schema is version "+version[1]+".")
	}
	if level := reasonLevel().FindStringSubmatch(all); level != nil {
		lines = append(lines, "The compatibility level is "+level[1]+level[2]+": "+levelMeanings[level[1]]+".",
			"Change the schema, or the level with "+setLevel)
	}
	return lines
}
