package api

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/broker/internal/replication/partition"
	"weir/protocol/record"
)

// depguard sees only imports, and a handler needs none to call a method of a field.
func TestHandlersUseOnlyHooks(t *testing.T) {
	private := []string{"Observer", "Stale", "Faults", "injection", "observed", "tracked"}
	names, err := filepath.Glob("*.go")
	if err != nil || !slices.Contains(names, "01_fetch.go") {
		t.Fatalf("cannot list the handlers: %v", err)
	}
	files := token.NewFileSet()
	for _, name := range names {
		if name == "server.go" || strings.HasPrefix(name, "hooks") || strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			if x, ok := n.(*ast.SelectorExpr); ok && slices.Contains(private, x.Sel.Name) {
				t.Errorf("%s uses %s; call a hook instead: see hooks.go", files.Position(x.Pos()), x.Sel.Name)
			}
		}
	}
}

// A batch that compaction has emptied is in memory, but read does not add it to the size.
func TestWithdrawUndoesWhatReadCounted(t *testing.T) {
	part := func(size int, emptyTo int64) fetchPart {
		data := record.Data{Size: size, Pieces: []record.Piece{{Bytes: make([]byte, size)}}}
		return fetchPart{fetchRead: &fetchRead{res: partition.ReadResult{Records: data, EmptyTo: emptyTo}}}
	}
	o := &fetchOp{parts: []fetchPart{part(61, 5), part(100, 0), part(200, 0)}, size: 300, copied: 361}
	check := func(step string, size, copied int) {
		t.Helper()
		if o.size != size || o.copied != copied {
			t.Errorf("without %s, size is %d and copied %d; want %d and %d", step, o.size, o.copied, size, copied)
		}
	}
	o.withdraw(&o.parts[0])
	check("the empty batch", 300, 300)
	o.withdraw(&o.parts[1])
	check("the first records", 200, 200)
	o.withdrawAll()
	check("all records", 0, 0)
}
