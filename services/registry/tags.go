package registry

import "weir/schema/state"

// updateTags registers a copy of a version with other tags.
func (s *server) updateTags(q *request) (any, error) {
	var wanted state.TagUpdate
	if err := q.readBody(&wanted); err != nil {
		return nil, err
	}
	if err := checkSubject(q.subject()); err != nil {
		return nil, err
	}
	if wanted.RuleSet != nil && (wanted.AddedRules != nil || wanted.RemovedRules != nil) {
		return nil, &state.Error{
			Code:    42210,
			Message: "ruleSet should be omitted if specifying rulesToMerge or rulesToRemove",
		}
	}
	for _, rules := range []*state.RuleSet{wanted.AddedRules, wanted.RuleSet} {
		if err := state.CheckRules(rules); err != nil {
			return nil, err
		}
	}
	number, err := q.version()
	if err == nil {
		err = s.checkTarget(q, q.subject(), toRead.operations) // the answer has the schema
	}
	if err != nil {
		return nil, err
	}
	return s.registerWith(q, q.format(), func(all *state.State) (*state.Registration, []state.Record, error) {
		old, err := all.FindAnywhere(q.subject(), func(subject string) (*state.Version, error) {
			return all.FindVersion(subject, number, state.OnlyActive)
		})
		if err != nil {
			return nil, nil, err
		}
		return all.UpdateTags(q.subject(), old, wanted)
	})
}
