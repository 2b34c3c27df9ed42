package protobuf

import (
	"fmt"
	"slices"
	"strings"
)

// scope is something with a full name: a package, a message, an enum or an extension. Names are
// looked up in packages and messages.
type scope struct {
	name       string
	outer      *scope // nil for the scope of all packages
	inner      map[string]*scope
	message    *message // if the scope is a message
	enum       *enum    // if the scope is an enum
	extension  *field   // if the scope is an extension
	isImported bool     // whether another file defines it
}

func (s *scope) isType() bool { return s.message != nil || s.enum != nil }

// add returns the inner scope with a name, and makes it if it is missing.
func (s *scope) add(name string) *scope {
	inner := s.inner[name]
	if inner == nil {
		inner = &scope{name: name, outer: s}
		if s.inner == nil {
			s.inner = map[string]*scope{}
		}
		s.inner[name] = inner
	}
	return inner
}

// addPath is add for a name with dots.
func (s *scope) addPath(path string) *scope {
	if path == "" {
		return s
	}
	for name := range strings.SplitSeq(path, ".") {
		s = s.add(name)
	}
	return s
}

// addTypes adds messages, with those inside them, and enums.
func (s *scope) addTypes(messages []*message, enums []*enum, isImported bool) {
	for _, m := range messages {
		inner := s.addPath(m.name)
		inner.message, inner.enum = m, nil
		inner.isImported = isImported
		inner.addTypes(m.messages, m.enums, isImported)
		inner.addExtensions(m.extends)
	}
	for _, e := range enums {
		inner := s.addPath(e.name)
		inner.message, inner.enum = nil, e
		inner.isImported = isImported
	}
}

func (s *scope) addExtensions(extends []*extend) {
	for _, e := range extends {
		for _, f := range e.fields {
			s.add(f.name).extension = f
		}
	}
}

func isExtension(s *scope) bool { return s.extension != nil }

// find returns what has a name in this scope and is accepted, or nil.
func (s *scope) find(path string, isAccepted func(*scope) bool) *scope {
	for name := range strings.SplitSeq(path, ".") {
		if s = s.inner[name]; s == nil {
			return nil
		}
	}
	if !isAccepted(s) {
		return nil
	}
	return s
}

// lookUp returns what a name means in this scope. A name in an inner scope hides one in an outer.
func (s *scope) lookUp(name string, isAccepted func(*scope) bool) *scope {
	absolute, isAbsolute := strings.CutPrefix(name, ".")
	for ; s != nil; s = s.outer {
		if isAbsolute && s.outer != nil {
			continue
		}
		if found := s.find(absolute, isAccepted); found != nil {
			return found
		}
	}
	return nil
}

// names returns the names of the scopes around this one and its own, from the outside to the
// inside. Only those of types are there if onlyTypes is true.
func (s *scope) names(onlyTypes bool) []string {
	var names []string
	for ; s.outer != nil && (s.isType() || !onlyTypes); s = s.outer {
		names = append(names, s.name)
	}
	slices.Reverse(names)
	return names
}

// resolver finds the definitions of the types that a file names.
type resolver struct {
	root        *scope
	packageName string
	err         error // the first name without a definition
}

// resolveTypes finds the definitions of all types that a file uses, in the file itself, in its
// imports and among the known types.
func resolveTypes(f *file, imports []*file) error {
	r := &resolver{root: &scope{}}
	for _, imported := range imports {
		in := r.root.addPath(imported.packageName)
		in.addTypes(imported.messages, imported.enums, true)
		in.addExtensions(imported.extends)
	}
	own := r.root.addPath(f.packageName)
	own.addTypes(f.messages, f.enums, false)
	own.addExtensions(f.extends)
	for _, imported := range imports {
		// An import was accepted before. If one of its own imports has changed since then, only
		// comparisons miss the type.
		r.resolveFile(imported, r.root.addPath(imported.packageName))
	}
	r.err = nil
	r.resolveFile(f, own)
	return r.err
}

func (r *resolver) resolveFile(f *file, in *scope) {
	r.packageName = f.packageName
	r.resolveOptions(f.options, in)
	r.resolveMessages(f.messages, in)
	r.resolveEnums(f.enums, in)
	r.resolveExtends(f.extends, in)
	for _, s := range f.services {
		r.resolveOptions(s.options, in)
		for _, m := range s.methods {
			r.resolveOptions(m.options, in)
			r.resolve(&m.request, in)
			r.resolve(&m.response, in)
		}
	}
}

func (r *resolver) resolveMessages(messages []*message, in *scope) {
	for _, m := range messages {
		inner := in.addPath(m.name)
		r.resolveOptions(m.options, inner)
		r.resolveFields(m.fields, inner)
		for _, o := range m.oneofs {
			r.resolveOptions(o.options, inner)
			r.resolveFields(o.fields, inner)
			r.resolveGroups(o.groups, inner)
		}
		r.resolveGroups(m.groups, inner)
		for _, e := range m.extensions {
			r.resolveOptions(e.options, inner)
		}
		r.resolveExtends(m.extends, inner)
		r.resolveMessages(m.messages, inner)
		r.resolveEnums(m.enums, inner)
	}
}

func (r *resolver) resolveGroups(groups []*group, in *scope) {
	for _, g := range groups {
		r.resolveFields(g.fields, in)
	}
}

func (r *resolver) resolveEnums(enums []*enum, in *scope) {
	for _, e := range enums {
		r.resolveOptions(e.options, in)
		for _, v := range e.values {
			r.resolveOptions(v.options, in)
		}
	}
}

func (r *resolver) resolveExtends(extends []*extend, in *scope) {
	for _, e := range extends {
		r.resolve(&e.message, in)
		r.resolveFields(e.fields, in)
	}
}

func (r *resolver) resolveFields(fields []*field, in *scope) {
	for _, f := range fields {
		r.resolveOptions(f.options, in)
		if f.key != "" && !isKey(f.key) && r.err == nil {
			r.err = fmt.Errorf("map key must be non-byte, non-floating point scalar: %s", f.key)
		}
		if scalars[f.kind.text] == 0 {
			r.resolve(&f.kind, in)
		}
	}
}

// resolveOptions finds the definitions of options that are extensions. Only the normal form needs
// them, so a definition may be missing.
func (r *resolver) resolveOptions(options []option, in *scope) {
	for i := range options {
		if o := &options[i]; o.isExtension {
			o.definition = r.lookUp(o.name, in, isExtension)
		}
	}
}

// UnresolvedError says that a schema uses a type that neither it nor its imports define.
type UnresolvedError struct{ Type string }

// Error returns the text of Confluent's registry.
func (e *UnresolvedError) Error() string { return "Could not resolve type: " + e.Type }

func (r *resolver) resolve(t *typeName, in *scope) {
	t.definition = r.lookUp(t.text, in, (*scope).isType)
	if t.definition == nil && r.err == nil {
		r.err = &UnresolvedError{t.text}
	}
}

func (r *resolver) lookUp(name string, in *scope, isAccepted func(*scope) bool) *scope {
	found := in.lookUp(name, isAccepted)
	if found == nil && r.addKnown(name) {
		found = in.lookUp(name, isAccepted)
	}
	return found
}

// addKnown adds a definition that schemas can use without a reference. It returns false if there is
// none with this name.
func (r *resolver) addKnown(name string) bool {
	name = strings.TrimPrefix(name, ".")
	for _, prefix := range knownPackages {
		if !strings.HasPrefix(r.packageName+".", prefix) {
			continue
		}
		packageName, text := findKnown(prefix + name)
		if text == "" {
			continue
		}
		f, err := parseFile(`syntax = "proto3"; ` + text)
		if err != nil {
			continue
		}
		in := r.root.addPath(packageName)
		in.addTypes(f.messages, f.enums, true)
		in.addExtensions(f.extends)
		known := resolver{root: r.root, packageName: packageName}
		known.resolveMessages(f.messages, in)
		known.resolveExtends(f.extends, in)
		return true
	}
	return false
}
