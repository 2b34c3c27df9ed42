package main

import (
	"go/ast"
	"go/parser"
	"go/scanner"
	"go/token"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)($|\P{Ll})`)

// declaration is a function, type, variable or group of constants at the top level of a test file.
type declaration struct {
	names  []string // for a method, its receiver's type: callers may only know an interface
	tokens []string // without comments and layout
	isTest bool
}

func (d declaration) text() string { return strings.Join(d.tokens, " ") }

// changedTests returns the tests of a package that are new or changed, or that use a changed helper
// or table in its test files.
func (c *changes) changedTests(p goPackage) ([]string, error) {
	var before, after []declaration
	for file, isInBase := range c.files {
		if isInBase && path.Dir(file) == p.dir && strings.HasSuffix(file, "_test.go") {
			source, err := output(".", "git", "cat-file", "blob", c.base+":"+file)
			if err != nil {
				return nil, err
			}
			before = append(before, declarations(source)...)
		}
	}
	for _, name := range p.testFiles {
		file := path.Join(p.dir, name)
		source, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		found := declarations(string(source))
		after = append(after, found...)
		if _, differs := c.files[file]; !differs {
			before = append(before, found...)
		}
	}
	return affectedTests(before, after), nil
}

// affectedTests compares the declarations of a package, so that moving a test to another file does
// not change it. It resolves names by their spelling, which can only select too many tests.
func affectedTests(before, after []declaration) []string {
	known := map[string]bool{}
	for _, d := range before {
		known[d.text()] = true
	}
	changed := map[string]bool{}
	isChanged := func(name string) bool { return changed[name] }
	for count := -1; count != len(changed); {
		count = len(changed)
		for _, d := range after {
			if !known[d.text()] || slices.ContainsFunc(d.tokens, isChanged) {
				for _, name := range d.names {
					if name != "_" {
						changed[name] = true
					}
				}
			}
		}
	}
	var tests []string
	for _, d := range after {
		if d.isTest && changed[d.names[0]] {
			tests = append(tests, d.names[0])
		}
	}
	slices.Sort(tests)
	return slices.Compact(tests)
}

// declarations returns nothing for a file with syntax errors. In the base, all of its tests then
// count as new; in the working tree, the compiler reports it.
func declarations(source string) []declaration {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, "", source, parser.SkipObjectResolution)
	if err != nil {
		return nil
	}
	var all []declaration
	add := func(node ast.Node, isTest bool, names ...*ast.Ident) {
		d := declaration{isTest: isTest}
		d.tokens = tokens(source[files.Position(node.Pos()).Offset:files.Position(node.End()).Offset])
		for _, name := range names {
			d.names = append(d.names, name.Name)
		}
		all = append(all, d)
	}
	for _, decl := range file.Decls {
		switch decl := decl.(type) {
		case *ast.FuncDecl:
			if name := decl.Name.Name; decl.Recv == nil {
				add(decl, testName.MatchString(name) && name != "TestMain", decl.Name)
			} else {
				add(decl, false, receiverType(decl))
			}
		case *ast.GenDecl:
			var constants []*ast.Ident // with iota, each depends on those before it
			for _, spec := range decl.Specs {
				switch spec := spec.(type) {
				case *ast.TypeSpec:
					add(spec, false, spec.Name)
				case *ast.ValueSpec:
					if decl.Tok == token.CONST {
						constants = append(constants, spec.Names...)
					} else {
						add(spec, false, spec.Names...)
					}
				}
			}
			if constants != nil {
				add(decl, false, constants...)
			}
		}
	}
	return all
}

func receiverType(method *ast.FuncDecl) *ast.Ident {
	for _, field := range method.Recv.List {
		for node := range ast.Preorder(field.Type) {
			if name, ok := node.(*ast.Ident); ok {
				return name
			}
		}
	}
	return method.Name
}

func tokens(source string) []string {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), []byte(source), nil, 0)
	var all []string
	for {
		switch _, kind, literal := s.Scan(); {
		case kind == token.EOF:
			return all
		case kind.IsLiteral():
			all = append(all, literal)
		case kind != token.SEMICOLON && kind != token.COMMA: // these depend on line breaks
			all = append(all, kind.String())
		}
	}
}
