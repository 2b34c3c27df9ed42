package state

import (
	"maps"
	"slices"
	"strings"
)

// Mode says which requests may change a subject.
type Mode string

// The modes.
const (
	ReadWrite        Mode = "READWRITE"
	ReadOnly         Mode = "READONLY"
	ReadOnlyOverride Mode = "READONLY_OVERRIDE" // also for subjects with another mode
	Import           Mode = "IMPORT"            // clients choose the ids of new schemas
	Forward          Mode = "FORWARD"
)

// ReadMode returns the mode of a subject, or of a context by its prefix. If orInherited is set, a
// subject without a mode has the mode that is valid for it.
func (s *settings) ReadMode(subject string, orInherited bool) (Mode, error) {
	if orInherited {
		return s.modeFor(subject), nil
	}
	if s.modes[""] == ReadOnlyOverride {
		return ReadOnlyOverride, nil
	}
	if own, found := s.modes[CleanSubject(subject)]; found {
		return own, nil
	}
	if isGlobal(subject) {
		return ReadWrite, nil
	}
	return "", newError(codeNoSubjectMode,
		"Subject '%s' does not have subject-level mode configured", subject)
}

// modeFor returns the mode that is valid for a subject. The mode ReadOnlyOverride of the default
// context, or of all contexts, is stronger than all others.
func (s *settings) modeFor(subject string) Mode {
	if s.inheritMode("") == ReadOnlyOverride {
		return ReadOnlyOverride
	}
	return s.inheritMode(subject)
}

func (s *settings) inheritMode(subject string) Mode {
	for _, owner := range settingOwners(subject) {
		if own, found := s.modes[owner]; found {
			return own
		}
	}
	return ReadWrite
}

// checkWritable returns an error if a subject is read-only.
func (s *settings) checkWritable(subject string) error {
	switch s.modeFor(subject) {
	case ReadOnly, ReadOnlyOverride:
		return newError(codeNotPermitted, "Subject %s in context %s is in read-only mode", subject,
			contextPrefix(subject))
	}
	return nil
}

// ChangeMode returns the record that sets a mode. Without force, only a subject without schemas can
// begin to import them: the ids of its own schemas could collide with imported ones.
func (s *State) ChangeMode(subject string, name string, force bool) (Mode, []Record, error) {
	mode := Mode(strings.ToUpper(name))
	switch mode {
	case ReadWrite, ReadOnly, ReadOnlyOverride, Import:
	case Forward:
		if subject != allContexts {
			return "", nil, newError(codeInvalidMode, "Forward mode only supported on global level")
		}
	default:
		return "", nil, newError(codeInvalidMode,
			"Invalid mode. Valid values are READWRITE, READONLY, IMPORT and FORWARD.")
	}
	var records []Record
	if mode == Import && !force && s.modeFor(subject) != Import {
		var err error
		if records, err = s.subjects.clear(subject); err != nil {
			return "", nil, err
		}
	}
	return mode, append(records, newRecord(settingKey(kindMode, subject),
		newModeValue(subject, mode))), nil
}

// clear returns the record that removes the deleted versions of a subject, a context or the whole
// registry, so that clients can import schemas with their ids. It returns an error if there are
// versions that are not deleted, or that other schemas need.
func (all subjects) clear(owner string) ([]Record, error) {
	for name, versions := range all {
		isOwned := belongsTo(name, owner)
		for _, v := range versions {
			switch {
			case v.Deleted:
				continue
			case isOwned:
				return nil, newError(codeNotPermitted, "Cannot import since found existing subjects")
			}
			for _, r := range v.References {
				if needed := QualifyLike(r.Subject, name); belongsTo(needed, owner) {
					return nil, stillReferenced(&Version{Subject: needed, Number: r.Version})
				}
			}
		}
	}
	key := settingKey(kindClearSubject, owner)
	return []Record{newRecord(key, clearing{key.Subject})}, nil
}

// belongsTo reports whether a setting of a subject, a context or the whole registry is about a
// subject.
func belongsTo(subject, owner string) bool {
	owner = CleanSubject(owner)
	return isGlobal(owner) || subject == owner || contextPrefix(subject) == owner
}

func newModeValue(subject string, mode Mode) modeValue {
	return modeValue{Subject: settingKey(kindMode, subject).Subject, Mode: mode}
}

// DeleteMode returns the record that removes the mode of a subject, and this mode.
func (s *settings) DeleteMode(subject string) (Mode, []Record, error) {
	own, found := s.modes[CleanSubject(subject)]
	switch {
	case !found && !isGlobal(subject):
		return "", nil, subjectNotFound(subject)
	case !found:
		return ReadWrite, nil, nil
	}
	return own, []Record{newRecord(settingKey(kindMode, subject), nil)}, nil
}

// DeleteModes returns the records that remove the mode of a context and of all its subjects, and
// the mode of the context. The mode is empty if the context has none.
func (s *settings) DeleteModes(context string) (Mode, []Record) {
	context = CleanSubject(context)
	var records []Record
	for _, subject := range slices.Sorted(maps.Keys(s.modes)) {
		if contextPrefix(subject) == context {
			records = append(records, newRecord(settingKey(kindMode, subject), nil))
		}
	}
	return s.modes[context], records
}
