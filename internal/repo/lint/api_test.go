package lint

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"weir/internal/repo/promise"
)

// libraryPackages are the packages that programs outside of this repository may import: see
// CONTRIBUTING.md.
var libraryPackages = []string{
	"broker", "broker/brokertest", "config", "membership", "protocol", "proxy", "security", "wal",
	// Exported names of the packages above use types of these:
	"proxy/filter", "wal/vfs",
}

// growingPackages are those whose new exported names are promised too. The others export names for
// packages of this repository, so only what docs/api lists already has to stay.
var growingPackages = []string{"broker", "broker/brokertest", "proxy", "proxy/filter"}

// partlyStablePackages promise only the types that promised signatures contain, each with its
// fields, methods, constants and constructors.
var partlyStablePackages = []string{
	"broker/control", "broker/fault", "broker/metrics", "broker/otel", "broker/trace", "protocol/record",
	"proxy/recording", "security/acl", "security/sasl",
}

// brokersConstructor is not promised: only a broker has its arguments.
const brokersConstructor = "broker/control: func New("

var (
	qualifiedType = regexp.MustCompile(`[a-z/]+\.[A-Z]\w*`)
	// typeOfLine finds the type to which a line belongs, as go doc groups them.
	typeOfLine = regexp.MustCompile(
		`^(?:type (\w+)|field (\w+)|method \(\*?(\w+)|const \w+ [a-z/]+\.(\w+)$|func .*\) \(?\*?[a-z/]+\.(\w+)(?:, error\))?$)`)
)

// reachableLines returns the candidates that belong to a type which one of the roots contains,
// directly or through other such candidates.
func reachableLines(roots, candidates []string) map[string]bool {
	byType := map[string][]string{}
	for _, line := range candidates {
		pkg, text, _ := strings.Cut(line, ": ")
		if m := typeOfLine.FindStringSubmatch(text); m != nil {
			name := pkg + "." + strings.Join(m[1:], "")
			byType[name] = append(byType[name], line)
		}
	}
	reached := map[string]bool{}
	for queue := slices.Clone(roots); len(queue) > 0; queue = queue[1:] {
		for _, name := range qualifiedType.FindAllString(queue[0], -1) {
			for _, line := range byType[name] {
				reached[line] = true
			}
			queue = append(queue, byType[name]...)
			delete(byType, name)
		}
	}
	return reached
}

// compiledArchives returns the compiler's output files for packages and their dependencies, by import path.
func compiledArchives(dir string, paths ...string) (map[string]string, error) {
	cmd := exec.Command("go", append([]string{"list", "-trimpath", "-export", "-deps", "-f", "{{if .Export}}{{.ImportPath}}={{.Export}}{{end}}"}, paths...)...)
	cmd.Dir = dir
	// These packages are compiled already if the flags are those of make build.
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%v: %w\n%s", cmd, err, &stderr)
	}
	exports := map[string]string{}
	for line := range strings.Lines(string(out)) {
		if p, file, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			exports[p] = file
		}
	}
	return exports, nil
}

// loadPackages returns the types of packages from the export data that the compiler writes.
func loadPackages(dir string, paths ...string) ([]*types.Package, error) {
	exports, err := compiledArchives(dir, paths...)
	if err != nil {
		return nil, err
	}
	from := importer.ForCompiler(token.NewFileSet(), "gc", func(p string) (io.ReadCloser, error) { return os.Open(exports[p]) })
	var packages []*types.Package
	for _, p := range paths {
		loaded, err := from.Import(p)
		if err != nil {
			return nil, err
		}
		packages = append(packages, loaded)
	}
	return packages, nil
}

// apiWriter writes types as text. It omits the names of parameters, because no program can depend
// on them.
type apiWriter struct {
	// moved maps a type to the name of its alias in a listed package. The type keeps the name that
	// it had before it moved.
	moved map[*types.TypeName]string
}

// apiLines lists the exported names of packages with their types. Each constant, variable,
// function, type, field and method gets a line.
func apiLines(packages []*types.Package) []string {
	w := &apiWriter{moved: map[*types.TypeName]string{}}
	for _, p := range packages {
		for _, name := range p.Scope().Names() {
			tn, ok := p.Scope().Lookup(name).(*types.TypeName)
			if !ok || !tn.Exported() || !tn.IsAlias() {
				continue
			}
			if named, ok := types.Unalias(tn.Type()).(*types.Named); ok && named.Obj().Pkg() != nil {
				w.moved[named.Obj()] = shortPath(p) + "." + name
			}
		}
	}
	var lines []string
	for _, p := range packages {
		for _, name := range p.Scope().Names() {
			obj := p.Scope().Lookup(name)
			if !obj.Exported() {
				continue
			}
			for _, line := range w.object(obj) {
				lines = append(lines, shortPath(p)+": "+line)
			}
		}
	}
	return lines
}

func shortPath(p *types.Package) string { return strings.TrimPrefix(p.Path(), "weir/") }

// object returns the lines of one exported name.
func (w *apiWriter) object(obj types.Object) []string {
	name := obj.Name()
	switch obj := obj.(type) {
	case *types.Const:
		return []string{"const " + name + " " + w.text(obj.Type())}
	case *types.Var:
		return []string{"var " + name + " " + w.text(obj.Type())}
	case *types.Func:
		return []string{"func " + name + w.signature(obj.Signature())}
	case *types.TypeName:
		return w.typeName(name, types.Unalias(obj.Type()))
	}
	return nil
}

// typeName returns the lines of a type, its exported fields and its exported methods, including
// those of embedded types.
func (w *apiWriter) typeName(name string, t types.Type) []string {
	var params string
	if named, ok := t.(*types.Named); ok && named.TypeParams().Len() > 0 {
		var all []string
		for p := range named.TypeParams().TypeParams() {
			all = append(all, w.text(p)+" "+w.text(p.Constraint()))
		}
		params = "[" + strings.Join(all, ", ") + "]"
	}
	fields, isStruct := t.Underlying().(*types.Struct)
	if !isStruct {
		lines := []string{"type " + name + params + " " + w.text(t.Underlying())}
		if types.IsInterface(t) {
			return lines
		}
		return append(lines, w.methods(name, t)...)
	}
	lines := append([]string{"type " + name + params + " struct"}, w.fields(name, fields)...)
	return append(lines, w.methods(name, t)...)
}

func (w *apiWriter) fields(name string, s *types.Struct) []string {
	var lines []string
	for f := range s.Fields() {
		inner, isStruct := f.Type().Underlying().(*types.Struct)
		switch {
		case f.Exported():
			lines = append(lines, "field "+name+"."+f.Name()+" "+w.text(f.Type()))
		// A program uses the fields of f as fields of the outer struct.
		case f.Embedded() && isStruct:
			lines = append(lines, w.fields(name, inner)...)
		}
	}
	return lines
}

func (w *apiWriter) methods(name string, t types.Type) []string {
	var lines []string
	values := types.NewMethodSet(t)
	for m := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		if !m.Obj().Exported() {
			continue
		}
		receiver := "*" + name
		if values.Lookup(m.Obj().Pkg(), m.Obj().Name()) != nil {
			receiver = name
		}
		lines = append(lines, "method ("+receiver+") "+m.Obj().Name()+w.signature(m.Type().(*types.Signature)))
	}
	return lines
}

// signature returns the parameters and results of a function as text.
func (w *apiWriter) signature(s *types.Signature) string {
	var in, out []string
	for v := range s.Params().Variables() {
		in = append(in, w.text(v.Type()))
	}
	if n := len(in); s.Variadic() {
		in[n-1] = "..." + strings.TrimPrefix(in[n-1], "[]")
	}
	for v := range s.Results().Variables() {
		out = append(out, w.text(v.Type()))
	}
	text := "(" + strings.Join(in, ", ") + ")"
	switch len(out) {
	case 0:
		return text
	case 1:
		return text + " " + out[0]
	}
	return text + " (" + strings.Join(out, ", ") + ")"
}

// text returns a type as text.
func (w *apiWriter) text(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		return w.named(t)
	case *types.Pointer:
		return "*" + w.text(t.Elem())
	case *types.Slice:
		return "[]" + w.text(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), w.text(t.Elem()))
	case *types.Map:
		return "map[" + w.text(t.Key()) + "]" + w.text(t.Elem())
	case *types.Chan:
		return map[types.ChanDir]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] + w.text(t.Elem())
	case *types.Signature:
		return "func" + w.signature(t)
	case *types.Struct:
		var fields []string
		for f := range t.Fields() {
			fields = append(fields, f.Name()+" "+w.text(f.Type()))
		}
		return "struct{" + strings.Join(fields, "; ") + "}"
	case *types.Interface:
		var methods []string
		for m := range t.Methods() {
			methods = append(methods, m.Name()+w.signature(m.Signature()))
		}
		for e := range t.EmbeddedTypes() {
			if !types.IsInterface(e) {
				methods = append(methods, w.text(e))
			}
		}
		return "interface{" + strings.Join(methods, "; ") + "}"
	}
	return t.String() // basic types, parameters of generic types and unions
}

func (w *apiWriter) named(t *types.Named) string {
	obj := t.Obj()
	name := obj.Name()
	if moved, ok := w.moved[obj]; ok {
		name = moved
	} else if obj.Pkg() != nil {
		name = shortPath(obj.Pkg()) + "." + name
	}
	if t.TypeArgs().Len() == 0 {
		return name
	}
	var args []string
	for a := range t.TypeArgs().Types() {
		args = append(args, w.text(a))
	}
	return name + "[" + strings.Join(args, ", ") + "]"
}

// checked type-checks one file for each import path, in order. A file may import the ones before
// it.
func checked(t *testing.T, files ...[2]string) []*types.Package {
	t.Helper()
	done := imported{}
	var out []*types.Package
	for _, f := range files {
		set := token.NewFileSet()
		parsed, err := parser.ParseFile(set, "a.go", f[1], 0)
		if err != nil {
			t.Fatal(err)
		}
		p, err := (&types.Config{Importer: done}).Check(f[0], set, []*ast.File{parsed}, nil)
		if err != nil {
			t.Fatal(err)
		}
		done[f[0]] = p
		out = append(out, p)
	}
	return out
}

type imported map[string]*types.Package

func (m imported) Import(p string) (*types.Package, error) { return m[p], nil }

func TestAPILines(t *testing.T) {
	const body = `
		type inner struct{ Deep int }
		type Status struct { inner; Of map[string][]*Status; hidden int }
		func (s *Status) Read(p []byte) (n int, err error) { return 0, nil }
		func (s Status) String() string { return "" }
		type Reader interface { Read(p []byte) (int, error) }
		type List[T any] []T
	`
	const use = `
		const Max = 1
		var All List[Status]
		func Get(name string, more ...Reader) *Status { return nil }
		func Walk(each func(s Status) bool) {}
	`
	before := apiLines(checked(t, [2]string{"weir/broker", "package broker\n" + body + use}))
	want := []string{
		"broker: const Max untyped int",
		"broker: field Status.Deep int",
		"broker: field Status.Of map[string][]*broker.Status",
		"broker: func Get(string, ...broker.Reader) *broker.Status",
		"broker: func Walk(func(broker.Status) bool)",
		"broker: method (*Status) Read([]byte) (int, error)",
		"broker: method (Status) String() string",
		"broker: type List[T interface{}] []T",
		"broker: type Reader interface{Read([]byte) (int, error)}",
		"broker: type Status struct",
		"broker: var All broker.List[broker.Status]",
	}
	slices.Sort(before)
	if !slices.Equal(before, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(before, "\n"), strings.Join(want, "\n"))
	}

	aliases := "import \"weir/internal/report/status\"\ntype Status = status.Status\ntype Reader = status.Reader\ntype List[T any] []T\n"
	moved := checked(t, [2]string{"weir/internal/report/status", "package status\n" + body}, [2]string{"weir/broker", "package broker\n" + aliases + use})
	if lost := promise.Lost(want, apiLines(moved[1:])); len(lost) > 0 {
		t.Errorf("moving types and leaving aliases loses these lines:\n%s", strings.Join(lost, "\n"))
	}
	changed := strings.Replace(body, "Read(p []byte) (n int", "Read(p string) (n int", 1)
	lost := promise.Lost(want, apiLines(checked(t, [2]string{"weir/broker", "package broker\n" + changed + use})))
	if !slices.Equal(lost, want[5:6]) {
		t.Errorf("changing a method's parameter loses %q, want %q", lost, want[5:6])
	}
}

func TestPromises(t *testing.T) {
	const file = "../../../docs/api/library.txt"
	var paths []string
	for _, p := range slices.Concat(libraryPackages, partlyStablePackages) {
		paths = append(paths, "weir/"+p)
	}
	packages, err := loadPackages("../../..", paths...)
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	partly := apiLines(packages[len(libraryPackages):])
	partly = slices.DeleteFunc(partly, func(line string) bool { return strings.HasPrefix(line, brokersConstructor) })
	reached := reachableLines(strings.Split(string(text), "\n"), partly)
	have := slices.Concat(apiLines(packages[:len(libraryPackages)]), partly)
	promise.Check(t, file, have, func(line string) bool {
		name, _, _ := strings.Cut(line, ": ")
		return slices.Contains(growingPackages, name) || reached[line]
	})
}

// A promised signature is worthless if a type in it may change. Programs cannot name internal types.
func TestPromisedTypesAreStable(t *testing.T) {
	text, err := os.ReadFile("../../../docs/api/library.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range qualifiedType.FindAllString(string(text), -1) {
		pkg, typeName, _ := strings.Cut(name, ".")
		if _, err := os.Stat("../../../" + pkg + "/doc.go"); err == nil && !strings.HasPrefix(pkg, "internal/") &&
			!bytes.Contains(text, []byte(pkg+": type "+typeName+" ")) {
			t.Errorf("%s is in a promised signature, but is not promised: add its package to partlyStablePackages", name)
		}
	}
}
