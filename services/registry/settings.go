package registry

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"slices"
	"time"

	"weir/schema"
	"weir/schema/state"
)

// configChange is the body of a request that changes settings. It calls the level "compatibility",
// while responses to GET call it "compatibilityLevel".
type configChange struct {
	Alias            string          `json:"alias,omitempty"`
	Normalize        *bool           `json:"normalize,omitempty"`
	ValidateFields   *bool           `json:"validateFields,omitempty"`
	Level            *schema.Level   `json:"compatibility,omitempty"`
	Policy           string          `json:"compatibilityPolicy,omitempty"`
	Group            string          `json:"compatibilityGroup,omitempty"`
	DefaultMetadata  *state.Metadata `json:"defaultMetadata,omitempty"`
	OverrideMetadata *state.Metadata `json:"overrideMetadata,omitempty"`
	DefaultRuleSet   *state.RuleSet  `json:"defaultRuleSet,omitempty"`
	OverrideRuleSet  *state.RuleSet  `json:"overrideRuleSet,omitempty"`
}

func (s *server) getConfig(q *request) (any, error) {
	var c *state.Config
	var err error
	s.Store.Read(func(all *state.State) {
		c, err = all.ReadConfig(q.subject(), q.flag("defaultToGlobal"))
	})
	return c, err
}

func (s *server) changeConfig(q *request) (any, error) {
	var b configChange
	if err := q.readBody(&b); err != nil {
		return nil, err
	}
	for _, rules := range []*state.RuleSet{b.DefaultRuleSet, b.OverrideRuleSet} {
		if err := state.CheckRules(rules); err != nil {
			return nil, err
		}
	}
	if b.Alias != "" {
		if err := q.check(q.qualify(b.Alias), toRead.operations); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(checkSubject(q.subject()), s.checkSensitive(b.DefaultMetadata, b.OverrideMetadata)); err != nil {
		return nil, err
	}
	removed, given, err := q.listMembers()
	if err != nil {
		return nil, err
	}
	change := state.Config{
		Alias:             b.Alias,
		Normalize:         b.Normalize,
		ValidateFields:    b.ValidateFields,
		CompatibilityMode: b.Policy,
		Group:             b.Group,
		DefaultMetadata:   b.DefaultMetadata,
		OverrideMetadata:  b.OverrideMetadata,
		DefaultRuleSet:    b.DefaultRuleSet,
		OverrideRuleSet:   b.OverrideRuleSet,
	}
	if b.Level != nil {
		change.Level = cmp.Or(*b.Level, "empty") // which is no level either, but not left out
	}
	var c *state.Config
	err = s.change(q, "UpdateConfig", func(all *state.State) (records []state.Record, err error) {
		c, records, err = all.ChangeConfig(q.subject(), change, removed...)
		if err == nil {
			err = s.checkSensitive(c.DefaultMetadata, c.OverrideMetadata)
		}
		return records, err
	})
	if err != nil {
		return nil, err
	}
	s.logIgnored(q, given)
	stored := configChange{
		Alias:            c.Alias,
		Normalize:        c.Normalize,
		ValidateFields:   c.ValidateFields,
		Level:            nil,
		Policy:           c.CompatibilityMode,
		Group:            c.Group,
		DefaultMetadata:  c.DefaultMetadata,
		OverrideMetadata: c.OverrideMetadata,
		DefaultRuleSet:   c.DefaultRuleSet,
		OverrideRuleSet:  c.OverrideRuleSet,
	}
	if c.Level != "" {
		stored.Level = &c.Level
	}
	return stored, nil
}

// logIgnored warns about the fields of a configChange that have no effect, once per name. Clients
// choose the names, so a request logs at most one line of bounded length.
func (s *server) logIgnored(q *request, given []string) {
	const maxNames = 10
	var ignored []string
	for _, name := range given {
		isKnown := memberType(reflect.TypeFor[configChange](), name) != nil
		name = fmt.Sprintf("%.100s", name)
		if !isKnown && len(ignored) < maxNames && s.ignored.IsNew(time.Now(), math.MaxInt64, name) {
			ignored = append(ignored, name)
		}
	}
	if len(ignored) > 0 {
		slices.Sort(ignored)
		s.Log.Warn("the schema registry ignores these fields of a config", "fields", ignored, "subject", q.subject())
	}
}

// listMembers returns the stored names of the settings that the body sets to null, which removes
// them, and the names of the body's other members.
func (q *request) listMembers() (removed, given []string, err error) {
	var members map[string]any
	if err := decodeBody(q.body, &members); err != nil {
		return nil, nil, err
	}
	for name, value := range members {
		if value != nil {
			given = append(given, name)
		}
		if name == "compatibility" {
			name = "compatibilityLevel"
		}
		if value == nil || name == "alias" && value == "" {
			removed = append(removed, name)
		}
	}
	return removed, given, nil
}

func (s *server) deleteConfig(q *request) (any, error) {
	var c *state.Config
	err := s.change(q, "DeleteConfig", func(all *state.State) (records []state.Record, err error) {
		c, records, err = all.DeleteConfig(q.subject())
		return records, err
	})
	return c, err
}

// errFixedMode is the answer to changes of modes if the settings do not allow them.
var errFixedMode = &state.Error{Code: 42205, Message: "Mode changes are not allowed"}

type modeBody struct {
	Mode state.Mode `json:"mode"`
}

func (s *server) getMode(q *request) (any, error) {
	var m state.Mode
	var err error
	s.Store.Read(func(all *state.State) {
		m, err = all.ReadMode(q.subject(), q.flag("defaultToGlobal"))
	})
	return modeBody{m}, err
}

func (s *server) changeMode(q *request) (any, error) {
	var b modeBody
	if err := q.readBody(&b); err != nil {
		return nil, err
	}
	if s.FixedModes {
		return nil, errFixedMode
	}
	if err := checkSubject(q.subject()); err != nil {
		return nil, err
	}
	removed, _, err := q.listMembers()
	if err != nil {
		return nil, err
	}
	if slices.Contains(removed, "mode") {
		return s.removeMode(q)
	}
	var m state.Mode
	err = s.change(q, "UpdateMode", func(all *state.State) (records []state.Record, err error) {
		m, records, err = all.ChangeMode(q.subject(), string(b.Mode), q.flag("force"))
		return records, err
	})
	return modeBody{m}, err
}

// removeMode removes a mode that may not exist.
func (s *server) removeMode(q *request) (any, error) {
	err := s.change(q, "DeleteMode", func(all *state.State) ([]state.Record, error) {
		_, records, _ := all.DeleteMode(q.subject())
		return records, nil
	})
	return map[string]any{"mode": nil}, err
}

func (s *server) deleteMode(q *request) (any, error) {
	if s.FixedModes {
		return nil, errFixedMode
	}
	if q.flag("recursive") && state.NameInContext(q.subject()) == "" {
		return s.deleteModes(q)
	}
	var m state.Mode
	err := s.change(q, "DeleteMode", func(all *state.State) (records []state.Record, err error) {
		m, records, err = all.DeleteMode(q.subject())
		return records, err
	})
	return modeBody{m}, err
}

// deleteModes removes the modes of a context and of all its subjects.
func (s *server) deleteModes(q *request) (any, error) {
	var m state.Mode
	err := s.change(q, "DeleteMode", func(all *state.State) (records []state.Record, err error) {
		m, records = all.DeleteModes(q.subject())
		return records, nil
	})
	if m == "" {
		return struct{}{}, err
	}
	return modeBody{m}, err
}
