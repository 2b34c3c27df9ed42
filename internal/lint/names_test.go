package lint

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
)

// maxLetters is how many different names of one letter a function may have, those of its receiver,
// its parameters and the fields that it uses included. Readers have to remember each.
const maxLetters = 5

// manyLetters has the packages that do not follow TestNames yet, with the number of functions that
// may still have too many names of one letter, or a letter that stands for two things. The list
// must only become shorter.
var manyLetters = map[string]int{
	"bench":                      11,
	"broker/api":                 14,
	"broker/branch":              2,
	"broker/coordinators":        1,
	"broker/fixtures":            1,
	"broker/follow":              1,
	"broker/login":               1,
	"broker/otel":                2,
	"broker/partition":           1,
	"broker/server":              3,
	"broker/share":               2,
	"broker/source":              1,
	"broker/status":              2,
	"broker/telemetry":           3,
	"broker/tier":                2,
	"client":                     7,
	"doctor":                     2,
	"cmd/weir/short":             4,
	"config":                     1,
	"console":                    16,
	"controller":                 8,
	"controller/raft":            1,
	"coordinator/group":          15,
	"coordinator/group/assignor": 4,
	"coordinator/txn":            2,
	"internal/buffer":            1,
	"internal/recordjson":        1,
	"moving":                     1,
	"protocol":                   2,
	"protocol/record":            4,
	"proxy":                      5,
	"proxy/filter":               2,
	"proxy/filter/emulate":       1,
	"proxy/filter/mask":          1,
	"proxy/filter/shadow":        1,
	"registry/avro":              1,
	"registry/protobuf":          3,
	"rest/v2":                    1,
	"rest/v3":                    9,
	"security":                   1,
	"security/acl":               1,
	"security/keystore":          3,
	"sim":                        12,
	"tools":                      12,
	"tools/flags":                1,
	"tools/stored":               1,
	"wal/vfs":                    1,
}

// namesProblems lists, by package, functions with more than maxLetters names of one letter, and
// letters that stand for values of two types in the same function.
func namesProblems(t *tree, info *types.Info) map[string][]string {
	found := map[string][]string{}
	for _, f := range t.files {
		if f.test() || f.generated() {
			continue
		}
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			if problem := describeLetters(fn, info); problem != "" {
				found[f.dir()] = append(found[f.dir()], t.at(fn.Pos())+": func "+fn.Name.Name+problem)
			}
		}
	}
	return found
}

// describeLetters says what is wrong with the names of one letter in a function, or returns "".
func describeLetters(fn *ast.FuncDecl, info *types.Info) string {
	letters := map[string][]string{} // the types of each letter, fields left out
	seen := map[token.Pos]bool{}     // a variable of a type switch has a type for each case
	ast.Inspect(fn, func(n ast.Node) bool {
		id, ok := n.(*ast.Ident)
		if !ok || len(id.Name) != 1 || id.Name == "_" {
			return true
		}
		kinds := letters[id.Name]
		if v, ok := info.ObjectOf(id).(*types.Var); ok && !v.IsField() && !seen[v.Pos()] {
			seen[v.Pos()] = true
			kind := strings.TrimPrefix(v.Type().String(), "*")
			if !slices.Contains(kinds, kind) {
				kinds = append(kinds, kind)
			}
		}
		letters[id.Name] = kinds
		return true
	})
	if len(letters) > maxLetters {
		return fmt.Sprintf(" has %d names of one letter, the limit is %d: say what they are", len(letters), maxLetters)
	}
	for letter, kinds := range letters {
		if len(kinds) > 1 {
			return fmt.Sprintf(": %s stands for %s: give them names", letter, strings.Join(kinds, " and "))
		}
	}
	return ""
}

// checkTypes finds out what the identifiers of the root module stand for. Packages that others
// import come from the files that the compiler wrote.
var checkTypes = sync.OnceValues(func() (*types.Info, error) {
	t, err := readOnce()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command("go", "list", "-trimpath", "-export", "-deps", "-f",
		`{{.ImportPath}} {{.Export}}{{if not .Standard}}{{range .GoFiles}} {{.}}{{end}}{{end}}`, "./...")
	cmd.Dir = "../.."
	// These packages are compiled already if the flags are those of make build.
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%v: %w", cmd, err)
	}
	exports := map[string]string{}
	sources := map[string]string{} // the package of each file of the module
	for line := range strings.Lines(string(out)) {
		words := strings.Fields(line)
		if len(words) < 2 {
			continue // package unsafe
		}
		exports[words[0]] = words[1]
		if dir, ours := strings.CutPrefix(words[0], "weir/"); ours {
			for _, name := range words[2:] {
				sources[path.Join(dir, name)] = words[0]
			}
		}
	}
	packages := map[string][]*ast.File{}
	for _, f := range t.files {
		if p := sources[f.path]; p != "" {
			packages[p] = append(packages[p], f.ast)
		}
	}
	info := newInfo()
	config := types.Config{Importer: importer.ForCompiler(token.NewFileSet(), "gc", func(p string) (io.ReadCloser, error) {
		return os.Open(exports[p])
	})}
	for p, files := range packages {
		if _, err := config.Check(p, t.set, files, info); err != nil {
			return nil, err
		}
	}
	return info, nil
})

func newInfo() *types.Info {
	return &types.Info{
		Defs:  map[*ast.Ident]types.Object{},
		Uses:  map[*ast.Ident]types.Object{},
		Types: map[ast.Expr]types.TypeAndValue{},
	}
}

func TestNames(t *testing.T) {
	tr := repository(t)
	info, err := checkTypes()
	if err != nil {
		t.Fatal(err)
	}
	report(t, newProblems(namesProblems(tr, info), manyLetters))
}

// The exemptions together stay as few as in the code of comparable projects.
func TestShareOfManyLetters(t *testing.T) {
	const maxPercent = 1.5
	info, err := checkTypes()
	if err != nil {
		t.Fatal(err)
	}
	all, over := 0, 0
	for _, f := range repository(t).files {
		for _, declared := range f.ast.Decls {
			fn, ok := declared.(*ast.FuncDecl)
			if !ok || f.test() || f.generated() {
				continue
			}
			all++
			if strings.Contains(describeLetters(fn, info), "names of one letter") {
				over++
			}
		}
	}
	percent := 100 * float64(over) / float64(all)
	t.Logf("%d of %d functions have more than %d names of one letter", over, all, maxLetters)
	if percent > maxPercent {
		t.Errorf("these are %.1f %%, the limit is %.1f %%", percent, maxPercent)
	}
}

func TestNamesCanFail(t *testing.T) {
	tr := tiny(t, "wal/a.go", `package wal

func five(a, b, c, d, e int) int { return a + b + c + d + e }

func (f log) six(a, b, c, d, e int) int { return a + b + c + d + e + f.size }

func field(a, b, c, d int) { _ = log{}.h.i + a + b + c + d }

func twice(a []string) {
	for _, a := range a {
		_ = a
	}
	for i := range 3 {
		_ = i
	}
	for i := range 3 {
		_ = i
	}
}

type log struct {
	size int
	h    struct{ i int }
}
`)
	info := newInfo()
	if _, err := new(types.Config).Check("wal", tr.set, []*ast.File{tr.files[0].ast}, info); err != nil {
		t.Fatal(err)
	}
	wantProblem(t, namesProblems(tr, info)["wal"],
		"func six has 6 names of one letter, the limit is 5",
		"func field has 6 names of one letter",
		"func twice: a stands for []string and string",
	)
}

// newProblems compares the problems of each package with what the list allows.
func newProblems(found map[string][]string, allowed map[string]int) []string {
	var out []string
	for dir, problems := range found {
		n, listed := allowed[dir]
		switch {
		case !listed:
			out = append(out, problems...)
		case len(problems) > n:
			out = append(out, fmt.Sprintf("%s: %d problems, but its exemption is %d:\n\t%s", dir,
				len(problems), n, strings.Join(problems, "\n\t")))
		}
	}
	for dir := range allowed {
		if len(found[dir]) == 0 {
			out = append(out, dir+": it has no problems: remove it from the list of exemptions")
		}
	}
	return out
}
