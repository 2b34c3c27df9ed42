package lint

import (
	"go/ast"
	"go/types"
	"slices"
	"strconv"
	"strings"
	"testing"

	"weir/protocol"
)

// tagProblems finds private tags that have no row in protocol.PrivateTags, and that the proxy's
// filters would therefore pass.
func tagProblems(t *tree) (out []string) {
	const table = "protocol/tags.go"
	rows := map[string]bool{}
	var tags []ast.Expr
	for _, f := range t.files {
		if f.test() || f.path == "proxy/filter/tags.go" { // it takes its numbers from the rows
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.KeyValueExpr:
				if f.path == table && types.ExprString(n.Key) == "Number" {
					rows[types.ExprString(n.Value)] = true
				}
			case *ast.ValueSpec:
				for i, v := range n.Values {
					name := strings.ToLower(n.Names[i].Name)
					number, err := strconv.ParseUint(types.ExprString(v), 0, 32)
					if err == nil && number >= 1000 && (strings.HasPrefix(name, "tag") || strings.HasSuffix(name, "tag")) {
						tags = append(tags, n.Names[i])
					}
				}
			case *ast.CallExpr:
				if name := types.ExprString(n.Fun); strings.HasSuffix(name, ".UnknownTags.Set") {
					tags = append(tags, n.Args[0])
				} else if strings.HasPrefix(name, "tagged.") && len(n.Args) > 1 {
					tags = append(tags, n.Args[1])
				}
			}
			return true
		})
	}
	for _, tag := range tags {
		if name := types.ExprString(tag); !rows[strings.TrimPrefix(name, "protocol.")] {
			out = append(out, t.at(tag.Pos())+": tag "+name+" has no row: define it in "+table+", and add it to PrivateTags")
		}
	}
	return out
}

func TestPrivateTags(t *testing.T) {
	report(t, tagProblems(repository(t)))
	for i, row := range protocol.PrivateTags {
		if row.Reads == 0 || row.Changes == 0 {
			t.Errorf("%+v does not say what it reads and changes", row)
		}
		collides := func(other protocol.PrivateTag) bool { return other.Key == row.Key && other.Number == row.Number }
		if slices.ContainsFunc(protocol.PrivateTags[:i], collides) {
			t.Errorf("%s has two tags with the number %d", row.Key.Name(), row.Number)
		}
	}
}

func TestPrivateTagsCanFail(t *testing.T) {
	for _, src := range []string{
		"const newTag = 10_003", "func f() { q.UnknownTags.Set(7, nil) }", "var _ = tagged.Has(tags, protocol.NewTag)",
	} {
		wantProblem(t, tagProblems(tiny(t, "a/a.go", "package a\n"+src)), "a/a.go:2")
	}
}
