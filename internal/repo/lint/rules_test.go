package lint

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// rulePath matches a directory, or a file with its extension, in a depguard rule. Braces enclose alternatives.
var rulePath = regexp.MustCompile(`(?:\$\{config-path\}|[ \[]weir)/([\w/]*)(?:\{([\w/,-]+)\})?([\w/.-]*)`)

// ruleProblems finds the paths in the import rules that do not exist. A rule that matches no file passes.
func ruleProblems(t *tree) []string {
	var out []string
	for _, m := range rulePath.FindAllStringSubmatch(string(t.texts[".golangci.yml"]), -1) {
		for alternative := range strings.SplitSeq(m[2], ",") {
			p := path.Clean(m[1] + alternative + m[3])
			if p != "." && !t.dirs[p] && !t.hasGoFile(p) {
				out = append(out, ".golangci.yml: a rule names "+p+", which does not exist")
			}
		}
	}
	return out
}

func (t *tree) hasGoFile(prefix string) bool {
	for _, f := range t.files {
		if f.dir() == path.Dir(prefix) && strings.HasPrefix(f.path, prefix) {
			return true
		}
	}
	return false
}

func TestImportRules(t *testing.T) { report(t, ruleProblems(repository(t))) }

func TestImportRulesCanFail(t *testing.T) {
	wantProblem(t, ruleProblems(tiny(t, "a/b/hooks.go", "package b\n", ".golangci.yml",
		`files: ["${config-path}/a/{b,moved}/**", "!${config-path}/a/b/hooks*.go"], deny: [weir/, weir/a$, weir/gone]`)),
		"names a/moved,", "names gone,")
}
