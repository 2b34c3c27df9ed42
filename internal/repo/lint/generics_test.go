package lint

import (
	"go/types"
	"os"
	"regexp"
	"strings"
	"testing"
)

// genericProblems finds the generic types of this module that the exported names of packages lead
// to. The compiler follows private fields and methods too, and compiles the methods of each such
// type again in every importer, such as a user's test after each edit.
func genericProblems(packages []*types.Package) (problems []string) {
	type step struct {
		to   types.Type
		path string
	}
	var queue []step
	for _, p := range packages {
		for _, name := range p.Scope().Names() {
			if object := p.Scope().Lookup(name); object.Exported() {
				queue = append(queue, step{object.Type(), p.Name() + "." + name})
			}
		}
	}
	for seen := map[types.Type]bool{}; len(queue) > 0; queue = queue[1:] {
		at, path := types.Unalias(queue[0].to), queue[0].path
		if seen[at] {
			continue
		}
		seen[at] = true
		follow := func(to types.Type) { queue = append(queue, step{to, path}) }
		member := func(m types.Object) { queue = append(queue, step{m.Type(), path + "." + m.Name()}) }
		switch at := at.(type) {
		case *types.Named:
			for argument := range at.TypeArgs().Types() {
				follow(argument)
			}
			if !strings.HasPrefix(at.String(), "weir/") {
				continue
			}
			if at.TypeArgs().Len() > 0 && at.NumMethods() > 0 {
				problems = append(problems, path+" makes each importer compile "+at.String()+
					": give a field on this path an interface type, or turn a method into a function")
				continue
			}
			follow(at.Underlying())
			for m := range at.Methods() {
				member(m)
			}
		case *types.Struct:
			for f := range at.Fields() {
				member(f)
			}
		case *types.Interface:
			for m := range at.Methods() {
				member(m)
			}
		case *types.Signature:
			follow(at.Params())
			follow(at.Results())
		case *types.Tuple:
			for v := range at.Variables() {
				follow(v.Type())
			}
		case *types.Map:
			follow(at.Key())
			follow(at.Elem())
		case interface{ Elem() types.Type }:
			follow(at.Elem())
		}
	}
	return problems
}

func TestImportersCompileNoGenericTypes(t *testing.T) {
	packages, err := loadPackages("../../..", "weir/broker", "weir/broker/brokertest")
	if err != nil {
		t.Fatal(err)
	}
	report(t, genericProblems(packages))
}

// The body of an inlined method brings its types along, which only the compiler's output shows.
func TestCallersCompileNoGenericTypes(t *testing.T) {
	archives, err := compiledArchives(".", "./testdata/caller")
	if err != nil {
		t.Fatal(err)
	}
	archive, err := os.ReadFile(archives["weir/internal/repo/lint/testdata/caller"])
	if err != nil {
		t.Fatal(err)
	}
	if symbol := regexp.MustCompile(`weir/[\w/]+\.\(\*\w+\[`).Find(archive); symbol != nil {
		t.Errorf("testdata/caller compiles methods of %s...]): use node.InstanceOf instead of node.Of in short methods", symbol)
	}
}

func TestImportersCompileNoGenericTypesCanFail(t *testing.T) {
	wantProblem(t, genericProblems(checked(t, [2]string{"weir/a", `package a
		type list[T any] []T
		func (list[T]) sort() {}
		type node struct{ ids map[string]list[int] }
		type Handle struct{ hidden interface{ sort() } }
		func (*Handle) stop(*node) {}
		func private(list[string]) {}`})), "a.Handle.stop.ids makes each importer compile weir/a.list[int]")
}
