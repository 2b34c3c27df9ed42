package state

// DeleteVersion returns the record that deletes a version, and the number of the version. A deleted
// version stays readable by its id, until it is deleted permanently.
func (s *State) DeleteVersion(
	subject string, number int32, permanent bool,
) (int32, []Record, error) {
	subject = s.ResolveAlias(subject)
	v, err := s.FindVersion(subject, number, WithDeleted)
	switch {
	case err != nil:
		return 0, nil, err
	case s.checkWritable(subject) != nil:
		return 0, nil, s.checkWritable(subject)
	case permanent && !v.Deleted:
		return 0, nil, newError(codeVersionNotDeleted,
			"Subject '%s' Version %d was not deleted first before being permanently deleted",
			subject, v.Number)
	case !permanent && v.Deleted:
		return 0, nil, newError(codeVersionDeleted,
			"Subject '%s' Version %d was soft deleted.Set permanent=true to delete permanently",
			subject, v.Number)
	}
	if len(s.FindReferences(v.Subject, v.Number)) > 0 {
		return 0, nil, stillReferenced(v)
	}
	if permanent {
		records := []Record{newRecord(schemaKey(v), nil)}
		if len(s.subjects[v.Subject]) == 1 {
			records = append(records, s.forget(v.Subject)...)
		}
		return v.Number, records, nil
	}
	deleted := *v
	deleted.Deleted = true
	return v.Number, []Record{newRecord(schemaKey(v), deleted)}, nil
}

// DeleteSubject returns the records that delete all versions of a subject, and their numbers.
func (s *State) DeleteSubject(subject string, permanent bool) ([]int32, []Record, error) {
	subject = s.ResolveAlias(subject)
	all, err := s.Versions(subject, WithDeleted)
	if err != nil {
		return nil, nil, err
	}
	if err := s.checkWritable(subject); err != nil {
		return nil, nil, err
	}
	active := OnlyActive.filter(all)
	switch {
	case permanent && len(active) > 0:
		return nil, nil, newError(codeSubjectNotDeleted,
			"Subject '%s' was not deleted first before being permanently deleted", subject)
	case !permanent && len(active) == 0:
		return nil, nil, newError(codeSubjectDeleted,
			"Subject '%s' was soft deleted.Set permanent=true to delete permanently", subject)
	case !permanent:
		all = active
	}
	var numbers []int32
	var records []Record
	references := s.referringIDs(subject)
	for _, v := range all {
		if len(references[v.Number]) > 0 {
			return nil, nil, stillReferenced(v)
		}
		numbers = append(numbers, v.Number)
		if permanent {
			records = append(records, newRecord(schemaKey(v), nil))
		}
	}
	if permanent {
		return numbers, append(records, s.forget(subject)...), nil
	}
	d := deletion{Subject: subject, Number: &numbers[len(numbers)-1]}
	return numbers, []Record{newRecord(key{Kind: kindDeleteSubject, Subject: &subject}, d)}, nil
}

// forget returns the records that remove the settings of a subject. A new subject of the same name
// begins without them.
func (s *settings) forget(subject string) []Record {
	var records []Record
	if _, found := s.modes[subject]; found {
		records = append(records, newRecord(settingKey(kindMode, subject), nil))
	}
	if s.configs[subject] != nil {
		records = append(records, newRecord(settingKey(kindConfig, subject), nil))
	}
	return records
}

// stillReferenced returns the error for a version to which another schema refers.
func stillReferenced(v *Version) error {
	return newError(codeReferenceExists,
		"One or more references exist to the schema {magic=1,keytype=SCHEMA,subject=%s,version=%d}.",
		v.Subject, v.Number)
}

func schemaKey(v *Version) key {
	return key{Kind: kindSchema, Subject: &v.Subject, Number: v.Number, Magic: 1}
}
