package lint

import (
	"go/ast"
	"go/types"
	"slices"
	"testing"
)

// safeEncoders lists, by file, the receivers whose AppendTo or AppendRequest may be called directly.
var safeEncoders = map[string][]string{
	"protocol/encode.go": {"m", "f"},
	// Not kmsg types:
	"broker/internal/remote/branch/pack.go":            {"x.builder"},
	"broker/internal/request/coordinators/topiclog.go": {"m"},
	"broker/internal/remote/kafkadata/complete.go":     {"b", "compressed"},
	"broker/internal/remote/tier/copy.go":              {"x"},
	"protocol/messageset/log.go":                       {"c.batch"},
	"protocol/record/build.go":                         {"b"},
	"proxy/produce.go":                                 {"start"},
	// No strings other than constants and the names of existing objects:
	"bench/bare.go":         {"response"},
	"bench/cheapclients.go": {"r", "b", "formatter"},
	"bench/clients.go":      {"formatter"},
	"bench/limits.go":       {"formatter"},
	"bench/members.go":      {"metadata", "plan"},
	"broker/internal/request/api/18_api_versions.go":        {"resp"},
	"broker/internal/request/api/growing_response.go":       {"empty", "single"},
	"broker/internal/coordinator/group/consumer_classic.go": {"v"},
	"proxy/routes_router.go":                                {"empty"},
}

// encodeProblems forbids direct calls of kmsg's encoders outside of tests. They return nil for a
// field that is too long, which becomes a panic or a request that is never sent.
func encodeProblems(t *tree) []string {
	var out []string
	for _, f := range t.files {
		if f.test() {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			sel, ok := call.Fun.(*ast.SelectorExpr)
			if !ok || sel.Sel.Name != "AppendTo" && sel.Sel.Name != "AppendRequest" {
				return true
			}
			if x := types.ExprString(sel.X); x != "protocol" && !slices.Contains(safeEncoders[f.path], x) {
				out = append(out, t.at(sel.Pos())+": kmsg's "+sel.Sel.Name+" returns nil for a field that is too long: "+
					"use protocol.Append or protocol.AppendRequest, or add the receiver to safeEncoders")
			}
			return true
		})
	}
	return out
}

func TestEncodingIsChecked(t *testing.T) { report(t, encodeProblems(repository(t))) }

func TestEncodingIsCheckedCanFail(t *testing.T) {
	const src = "package a\nvar _ = q.AppendTo(nil)\nvar _ = f.AppendRequest(nil, q, 0)\nvar _, _ = protocol.AppendRequest(nil, f, q, 0)\n"
	wantProblem(t, encodeProblems(tiny(t, "a/a.go", src, "a/a_test.go", src)), "a/a.go:2", "a/a.go:3")
}
