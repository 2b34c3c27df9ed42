package lint

import (
	"go/ast"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

var (
	globalRandom = strings.Fields(`ExpFloat64 Float32 Float64 Int Int31 Int31n Int32 Int32N Int63 Int63n Int64
		Int64N IntN Intn N NormFloat64 Perm Read Shuffle Uint Uint32 Uint32N Uint64 Uint64N UintN`)
	clockSeed    = regexp.MustCompile(`^rand\.New(PCG|Source)\(.*time\.Now`)
	constantSeed = regexp.MustCompile(`^rand\.New(PCG|Source)\([0-9, ]+\)$`)
)

// seedProblems finds random numbers in tests that WEIR_SEED does not control. Benchmarks and
// functions that only make sample data may have constant seeds.
func seedProblems(t *tree) []string {
	var out []string
	add := func(n ast.Node, what string) {
		out = append(out, t.at(n.Pos())+": "+what+": seed a generator with testseed.Get")
	}
	for _, f := range t.files {
		if !f.test() {
			continue
		}
		for _, pkg := range []string{"math/rand", "math/rand/v2"} {
			for _, sel := range f.calls(pkg, globalRandom...) {
				add(sel, "the global generator")
			}
		}
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			isTest := ok && strings.HasPrefix(fn.Name.Name, "Test")
			for n := range ast.Preorder(d) {
				call, ok := n.(*ast.CallExpr)
				if !ok {
					continue
				}
				if text := types.ExprString(call); clockSeed.MatchString(text) {
					add(call, "a seed from the clock")
				} else if isTest && constantSeed.MatchString(text) {
					add(call, "a constant seed")
				}
			}
		}
	}
	return out
}

func TestSeeds(t *testing.T) { report(t, seedProblems(repository(t))) }

func TestSeedsCanFail(t *testing.T) {
	wantProblem(t, seedProblems(tiny(t, "wal/a_test.go", `package wal
import "math/rand/v2"
func TestA(t *T) {
	rand.Uint64()
	rand.NewPCG(uint64(time.Now().UnixNano()), 1)
	rand.NewPCG(1, 2)
	rand.NewPCG(testseed.Get(t), 2)
}
func BenchmarkA(b *B) { rand.NewPCG(1, 2) }
`)), "a_test.go:4: the global", "a_test.go:5: a seed from the clock", "a_test.go:6: a constant")
}
