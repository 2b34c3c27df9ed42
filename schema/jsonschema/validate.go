package jsonschema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"weir/schema"
)

const (
	// maxExponent limits the numbers that are compared: an exact 1e999999999 has a billion digits.
	maxExponent = 1000
	// A validation may take baseSteps, and for each value of the record one step per schema, up to stepsPerValue.
	// Only references that apply the same schemas to a value again and again need more.
	baseSteps, stepsPerValue = 1 << 20, 1000
	// maxExplained limits size.levels for an error with a cause, because the library copies the path of each failure.
	maxExplained = 1 << 22
)

// Validator checks records against a schema, with exact numbers. Only one goroutine may use it at a time.
//
// It does not check "format", patterns that need backtracking, keywords with a number beyond maxExponent, or a
// reference that the registry neither follows nor finds. None of these ever rejects a record.
type Validator struct {
	Title string // of the schema, or ""

	root    *rule
	negated *rule // fails for a valid record. Inside "not", the library spends no time on errors
	schemas int
	run     run
}

// NewValidator accepts the same schemas as Format.Parse, and resolves references in the same way.
func NewValidator(text string, imports []schema.Import) (*Validator, error) {
	root, err := readJSON(text)
	if err != nil {
		return nil, err
	}
	l, _, err := load(&root, imports)
	if err != nil {
		return nil, err
	}
	v := &Validator{negated: newRule()}
	if title := root.member("title"); title != nil {
		v.Title = title.text
	}
	c := &compiler{loader: l, run: &v.run, enum: anyEnum(), rules: map[*value]*rule{}, anchors: map[scope]map[string]*rule{}}
	v.root = c.compile(target{&root, scope{document: l.main}})
	v.negated.Not, v.schemas = v.root, len(c.rules)
	return v, nil
}

// Validate returns why a JSON text does not match the schema, or nil.
func (v *Validator) Validate(record []byte) error {
	parsed, err := readRecord(record)
	if err != nil {
		return err
	}
	return v.ValidateParsed(parsed)
}

// ValidateParsed is Validate for a value as encoding/json decodes it, with json.Number for all numbers.
func (v *Validator) ValidateParsed(parsed any) error {
	var size size
	if err := size.add(parsed, 0); err != nil {
		return err
	}
	steps := baseSteps + size.values*min(v.schemas, stepsPerValue)
	v.run = run{frames: v.run.frames[:0], steps: steps}
	isValid := v.negated.Validate(parsed) != nil
	switch {
	case v.run.isExhausted:
		return errors.New("the value cannot be validated, because the schema's references apply too often or too deeply: " +
			"simplify the schema, or nest the value less deeply")
	case isValid:
		return nil
	case size.levels <= maxExplained:
		v.run = run{frames: v.run.frames, steps: steps}
		if err := v.root.Validate(parsed); err != nil && !v.run.isExhausted {
			return describeFailure(mainCause(err))
		}
	}
	return errors.New("#: the value does not match the schema")
}

// size counts the values in a record, and the levels of all their paths.
type size struct{ values, levels int }

// readRecord parses JSON, and keeps all digits of numbers.
func readRecord(text []byte) (parsed any, err error) {
	in := json.NewDecoder(bytes.NewReader(text))
	in.UseNumber()
	if err := in.Decode(&parsed); err != nil {
		return nil, fmt.Errorf("the value is not valid JSON: %w", err)
	}
	if _, err := in.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("the value is not valid JSON: there is more than one value")
	}
	return parsed, nil
}

// add counts v, and rejects a number that is too costly to compare.
func (s *size) add(v any, level int) error {
	s.values++
	s.levels += level
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			if err := s.add(item, level+1); err != nil {
				return err
			}
		}
	case map[string]any:
		for _, member := range v {
			if err := s.add(member, level+1); err != nil {
				return err
			}
		}
	case json.Number:
		exponent := 0
		if e := strings.IndexAny(string(v), "eE"); e >= 0 {
			exponent, _ = strconv.Atoi(string(v[e+1:])) // the nearest int after an overflow
		}
		if len(v) > maxDigits || exponent > maxExponent || exponent < -maxExponent {
			return fmt.Errorf("the number %.30s cannot be validated: the limits are %d digits and an exponent of ±%d",
				v, maxDigits, maxExponent)
		}
	}
	return nil
}
