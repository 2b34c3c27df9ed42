package lint

import (
	"fmt"
	"go/ast"
	"go/token"
	"strconv"
	"strings"
	"testing"
)

// accepted is the file whose variable known lists the differences from Kafka that the differential
// test accepts.
const accepted = "compat-tests/differential/rules_test.go"

// acceptedForOld is the file whose variable knownForOld does so for old versions.
const acceptedForOld = "compat-tests/differential/rules_old_test.go"

// acceptedForRandom is the file whose variable knownForRandom does so for random requests.
const acceptedForRandom = "compat-tests/differential/rules_random_test.go"

// acceptedLists has the variable of each of these files.
var acceptedLists = map[string]string{accepted: "known", acceptedForOld: "knownForOld", acceptedForRandom: "knownForRandom"}

// acceptedProblems checks that docs/reference/compatibility.md contains the sentence that each of these
// differences quotes. The differential test needs Kafka, so it would find a reworded page too late.
func acceptedProblems(t *tree) []string {
	var out []string
	found := map[string]bool{}
	for _, f := range t.files {
		variable, ok := acceptedLists[f.path]
		if !ok {
			continue
		}
		for _, row := range rowsOf(f.ast, variable) {
			found[f.path] = true
			says := ""
			if len(row.Elts) > 2 {
				if lit, ok := row.Elts[2].(*ast.BasicLit); ok && lit.Kind == token.STRING {
					says, _ = strconv.Unquote(lit.Value)
				}
			}
			if says == "" || !strings.Contains(string(t.texts[compatibilityPage]), says) {
				out = append(out, fmt.Sprintf("%s: line %d quotes %q, which %s does not say", f.path, t.set.Position(row.Pos()).Line, says, compatibilityPage))
			}
		}
	}
	for path, variable := range acceptedLists {
		if !found[path] {
			out = append(out, path+" has no variable "+variable+" with differences")
		}
	}
	return out
}

// rowsOf returns the elements of the slice of structs with which a file initializes a variable.
func rowsOf(f *ast.File, variable string) []*ast.CompositeLit {
	var rows []*ast.CompositeLit
	ast.Inspect(f, func(n ast.Node) bool {
		spec, ok := n.(*ast.ValueSpec)
		if !ok || len(spec.Values) != 1 || spec.Names[0].Name != variable {
			return true
		}
		if list, ok := spec.Values[0].(*ast.CompositeLit); ok {
			for _, e := range list.Elts {
				if row, ok := e.(*ast.CompositeLit); ok {
					rows = append(rows, row)
				}
			}
		}
		return false
	})
	return rows
}

func TestAcceptedDifferencesAreDocumented(t *testing.T) {
	report(t, acceptedProblems(repository(t)))
	source := "package differential\nvar %s = []struct{ key int; path, says string }{{1, \"a\", \"It waits.\"}, {2, \"b\", \"\"}}\n"
	for page, want := range map[string]int{"It waits.": 1, "It does not wait.": 2} {
		files := []string{compatibilityPage, page}
		for path, variable := range acceptedLists {
			files = append(files, path, fmt.Sprintf(source, variable))
		}
		want *= len(acceptedLists)
		if got := acceptedProblems(tiny(t, files...)); len(got) != want {
			t.Errorf("the page %q has %d problems, want %d: %q", page, len(got), want, got)
		}
	}
	if got := acceptedProblems(tiny(t, "a.go", "package a\n")); len(got) != len(acceptedLists) {
		t.Errorf("a repository without the lists has the problems %q", got)
	}
}
