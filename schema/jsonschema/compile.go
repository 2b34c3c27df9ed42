package jsonschema

import (
	"encoding/json"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	validation "github.com/santhosh-tekuri/jsonschema/v6"

	"weir/internal/text/lazyregexp"
)

// rule is a schema as the library validates it.
type rule = validation.Schema

// newRule returns a rule that allows everything. All drafts are translated to the newest one.
func newRule() *rule { return &rule{DraftVersion: 2020} }

// compiler translates schemas to rules. The library never sees their text, so it resolves no reference, loads
// nothing, and cannot reject a schema that the loader has accepted.
type compiler struct {
	*loader
	run     *run
	enum    validation.Enum // from anyEnum
	rules   map[*value]*rule
	waiting []target // have an empty rule so far; a queue needs no deep recursion
	anchors map[scope]map[string]*rule
}

func (c *compiler) compile(root target) *rule {
	r := c.ruleOf(root)
	for len(c.waiting) > 0 {
		next := c.waiting[0]
		c.waiting = c.waiting[1:]
		(&translator{compiler: c, value: next.value, scope: next.enter(next.value)}).fill(c.rules[next.value])
	}
	return r
}

func (c *compiler) ruleOf(t target) *rule {
	if c.rules[t.value] == nil {
		c.rules[t.value] = newRule()
		c.waiting = append(c.waiting, t)
	}
	return c.rules[t.value]
}

// anchorsOf returns the rules of the dynamic anchors that have a base.
func (c *compiler) anchorsOf(s scope) map[string]*rule {
	if c.anchors[s] == nil {
		c.anchors[s] = map[string]*rule{}
		s.index()
		for a, t := range s.anchors[s.base] {
			if a.word != "$anchor" {
				c.anchors[s][a.name] = c.ruleOf(t)
			}
		}
	}
	return c.anchors[s]
}

// translator fills the rule of one schema. Like the loader, it ignores the keywords of other drafts.
type translator struct {
	*compiler
	*value
	scope
	hasChildren bool
}

func (t *translator) fill(r *rule) {
	switch t.kind {
	case trueValue, falseValue:
		r.Bool = new(t.kind == trueValue)
		return
	case objectValue:
	default:
		t.leaveUnchecked(r)
		return
	}
	t.addReferences(r)
	if t.draft >= draft2019 || t.member("$ref") == nil {
		t.addValues(r)
		t.addNumber(r)
		t.addText(r)
		t.addList(r)
		t.addObject(r)
		t.addCombinations(r)
	}
	certain := *r
	r.UnevaluatedItems, r.UnevaluatedProperties = t.child(draft2019, "unevaluatedItems"), t.child(draft2019, "unevaluatedProperties")
	if r.UnevaluatedItems != nil || r.UnevaluatedProperties != nil {
		*r = *t.frame(*r, &certain)
	} else if t.hasChildren {
		*r = *t.frame(*r, nil)
	}
}

// frame returns a rule that applies exact in a frame.
func (t *translator) frame(exact rule, certain *rule) *rule {
	exact.DraftVersion = newRule().DraftVersion
	r := newRule()
	r.Extensions = append(r.Extensions, &frame{t.run, &exact, certain, t.anchorsOf(t.scope)})
	return r
}

func (t *translator) leaveUnchecked(r *rule) { r.Extensions = append(r.Extensions, unchecked{t.run}) }

// keyword returns the value of a keyword that exists since a draft, or nil.
func (t *translator) keyword(since draft, word string) *value {
	if t.draft < since {
		return nil
	}
	return t.member(word)
}

// parts returns the value of a keyword that has a list or an object. It is empty without the keyword.
func (t *translator) parts(since draft, word string, kind valueKind) *value {
	if v := t.keyword(since, word); v != nil && v.kind == kind {
		return v
	}
	return &value{}
}

func (t *translator) inner(v *value) *rule {
	t.hasChildren = true
	return t.ruleOf(target{v, t.scope})
}

func (t *translator) child(since draft, word string) *rule {
	if v := t.keyword(since, word); v != nil {
		return t.inner(v)
	}
	return nil
}

func (t *translator) children(since draft, word string) (all []*rule) {
	list := t.parts(since, word, listValue)
	for i := range list.items {
		all = append(all, t.inner(&list.items[i]))
	}
	return all
}

func (t *translator) addReferences(r *rule) {
	for _, word := range []string{"$ref", "$dynamicRef", "$recursiveRef"} {
		v := t.member(word)
		if v == nil || v.kind != textValue || word != "$ref" && t.draft < draft2019 {
			continue
		}
		t.hasChildren = true
		if name, anchor, _ := strings.Cut(v.text, "#"); word != "$ref" {
			if first := t.findAnchor(name, anchor); first != nil && (anchor == "") == (word == "$recursiveRef") {
				r.Extensions = append(r.Extensions, dynamicRef{t.run, anchor, first})
				continue
			}
		}
		if found, ok := t.findNested(v.text); ok {
			r.AllOf = append(r.AllOf, t.ruleOf(found))
		} else if found, from, err := t.resolve(v.text, t.scope); err == nil {
			r.AllOf = append(r.AllOf, t.ruleOf(target{found, from}))
		} else { // only where the registry does not look
			t.leaveUnchecked(r)
		}
	}
}

// findAnchor returns the rule of a dynamic anchor in the schema with a name, or nil.
func (t *translator) findAnchor(name, anchor string) *rule {
	if name == "" {
		return t.anchorsOf(t.scope)[anchor]
	}
	found, from, err := t.resolve(name, t.scope)
	if err != nil {
		return nil
	}
	return t.anchorsOf(from.enter(found))[anchor]
}

// anyEnum returns an enum with a value of each type. The library keeps its types in a private field, which a copy
// inherits.
func anyEnum() validation.Enum {
	const name = "urn:enum"
	c := validation.NewCompiler()
	if err := c.AddResource(name, map[string]any{"enum": []any{nil, true, 0, "", []any{}, map[string]any{}}}); err != nil {
		panic(err)
	}
	return *c.MustCompile(name).Enum
}

func (t *translator) addValues(r *rule) {
	if v := t.member("type"); v != nil {
		r.Types = new(validation.Types)
		for _, name := range append(v.strings(), v.text) {
			r.Types.Add(name)
		}
	}
	if v := t.member("enum"); v != nil {
		if values, ok := t.constant(r, v).([]any); ok {
			r.Enum = new(t.enum)
			r.Enum.Values = values
		}
	}
	if v := t.keyword(draft6, "const"); v != nil {
		if c := t.constant(r, v); c != nil || v.kind == nullValue {
			r.Const = &c
		}
	}
}

// constant returns v as the library compares it. It returns nil if v has a number that is too costly to compare.
func (t *translator) constant(r *rule, v *value) any {
	c, err := readRecord(v.appendTo(nil))
	if err != nil || new(size).add(c, 0) != nil {
		t.leaveUnchecked(r)
		return nil
	}
	return c
}

func (t *translator) addNumber(r *rule) {
	limit := func(word string) *big.Rat {
		v := t.member(word)
		if !v.isNumber() {
			return nil
		}
		n, _ := t.constant(r, v).(json.Number)
		exact, _ := new(big.Rat).SetString(string(n))
		return exact
	}
	isTrue := func(word string) bool { return t.member(word) != nil && t.member(word).kind == trueValue }
	r.Minimum, r.ExclusiveMinimum = limit("minimum"), limit("exclusiveMinimum")
	r.Maximum, r.ExclusiveMaximum = limit("maximum"), limit("exclusiveMaximum")
	if isTrue("exclusiveMinimum") { // draft 4
		r.Minimum, r.ExclusiveMinimum = nil, r.Minimum
	}
	if isTrue("exclusiveMaximum") {
		r.Maximum, r.ExclusiveMaximum = nil, r.Maximum
	}
	if n := limit("multipleOf"); n != nil && n.Sign() != 0 {
		r.MultipleOf = n
	}
}

// counts returns the limits of a pair of keywords, such as minItems and maxItems for "Items".
func (t *translator) counts(since draft, of string) (least, most *int) {
	count := func(word string, round func(float64) float64) *int {
		v := t.keyword(since, word)
		if !v.isNumber() {
			return nil
		}
		n, _ := strconv.ParseFloat(v.text, 64) // the only possible error is infinity
		return new(int(min(max(round(n), -1), math.MaxInt32)))
	}
	return count("min"+of, math.Ceil), count("max"+of, math.Floor)
}

func (t *translator) addText(r *rule) {
	r.MinLength, r.MaxLength = t.counts(draft4, "Length")
	if v := t.member("pattern"); v != nil && v.kind == textValue {
		r.Pattern, _ = t.pattern(v.text)
	}
}

// surrogate finds half of a UTF-16 pair, which Go compiles but never matches.
var surrogate = lazyregexp.New(`\\u[dD][89a-fA-F]`)

// pattern compiles a regular expression. One that needs backtracking can take exponential time, so it is unchecked.
func (t *translator) pattern(text string) (_ validation.Regexp, isChecked bool) {
	compiled, err := regexp.Compile(translateCodes(text))
	if err != nil || surrogate().MatchString(text) {
		return unchecked{t.run}, false
	}
	return compiled, true
}

func (t *translator) addList(r *rule) {
	r.MinItems, r.MaxItems = t.counts(draft4, "Items")
	r.UniqueItems = t.member("uniqueItems") != nil && t.member("uniqueItems").kind == trueValue
	if v := t.member("items"); v != nil && v.kind == listValue {
		r.PrefixItems, r.Items2020 = t.children(draft4, "items"), t.child(draft4, "additionalItems")
	} else {
		r.PrefixItems, r.Items2020 = t.children(draft2019, "prefixItems"), t.child(draft4, "items")
	}
	if r.Items2020 != nil {
		r.Extensions = append(r.Extensions, evaluatedItems(math.MaxInt))
	} else if r.PrefixItems != nil {
		r.Extensions = append(r.Extensions, evaluatedItems(len(r.PrefixItems)))
	}
	if contains := t.child(draft6, "contains"); contains != nil {
		least, most := t.counts(draft2019, "Contains")
		r.Contains, r.MinContains = contains, least
		if most != nil {
			r.AllOf = append(r.AllOf, t.frame(rule{Contains: contains, MinContains: new(0), MaxContains: most}, newRule()))
		}
	}
}

func (t *translator) addObject(r *rule) {
	r.MinProperties, r.MaxProperties = t.counts(draft4, "Properties")
	r.Required = t.parts(draft4, "required", listValue).strings()
	r.PropertyNames = t.child(draft6, "propertyNames")
	for name, v := range t.parts(draft4, "properties", objectValue).members {
		put(&r.Properties, name, t.inner(v))
	}
	for text, v := range t.parts(draft4, "patternProperties", objectValue).members {
		if pattern, isChecked := t.pattern(text); isChecked {
			put(&r.PatternProperties, pattern, t.inner(v))
		} else { // any name may match, so none is certainly additional
			put(&r.PatternProperties, pattern, t.inner(&value{kind: trueValue}))
		}
	}
	if v := t.member("additionalProperties"); v != nil && v.kind == falseValue {
		r.AdditionalProperties = false // for an error with their names
	} else if v != nil {
		r.AdditionalProperties = t.inner(v)
	}
	names, schemas := "dependentRequired", "dependentSchemas"
	if t.draft < draft2019 {
		names, schemas = "dependencies", "dependencies"
	}
	for name, v := range t.parts(draft4, names, objectValue).members {
		if v.kind == listValue {
			put(&r.DependentRequired, name, v.strings())
		}
	}
	for name, v := range t.parts(draft4, schemas, objectValue).members {
		if v.kind != listValue {
			put(&r.DependentSchemas, name, t.inner(v))
		}
	}
}

func put[K comparable, V any](m *map[K]V, key K, v V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = v
}

// addCombinations gives each keyword that can fail because of a match its own frame.
func (t *translator) addCombinations(r *rule) {
	r.AllOf = append(r.AllOf, t.children(draft4, "allOf")...)
	r.AnyOf = t.children(draft4, "anyOf")
	if all := t.children(draft4, "oneOf"); all != nil {
		r.AllOf = append(r.AllOf, t.frame(rule{OneOf: all}, newRule()))
	}
	if not := t.child(draft4, "not"); not != nil {
		r.AllOf = append(r.AllOf, t.frame(rule{Not: not}, newRule()))
	}
	if condition := t.child(draft7, "if"); condition != nil {
		exact := rule{If: condition, Then: t.child(draft7, "then"), Else: t.child(draft7, "else")}
		r.AllOf = append(r.AllOf, t.frame(exact, newRule()))
	}
}
