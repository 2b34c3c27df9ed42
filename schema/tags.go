package schema

import (
	"fmt"
	"slices"
)

// MaxPath is the length of the longest path of a part with tags. Without a limit, the paths of a
// schema could need a thousand times more memory than its text.
const MaxPath = 1000

// PartKind says which kind of part of a schema has tags.
type PartKind string

// The kinds of parts.
const (
	RecordPart PartKind = "sr_record"
	FieldPart  PartKind = "sr_field"
)

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *PartKind) UnmarshalText(text []byte) error {
	*k = PartKind(text)
	if *k != RecordPart && *k != FieldPart {
		return fmt.Errorf("%q is neither %s nor %s", text, RecordPart, FieldPart)
	}
	return nil
}

// Part is a record or a field of a schema.
type Part struct {
	Path string   `json:"entityPath"`
	Kind PartKind `json:"entityType"`
}

// Tags are the tags of a part of a schema.
type Tags struct {
	Part  Part     `json:"schemaEntity"`
	Names []string `json:"tags"`
}

// TagChange says which tags a part of a schema gets, and which it loses.
type TagChange struct {
	Part           Part
	Added, Removed []string
}

// JoinTagChanges returns one change for each part that has tags in one of two lists.
func JoinTagChanges(added, removed []Tags) []TagChange {
	var all []TagChange
	positions := map[Part]int{}
	find := func(p Part) *TagChange {
		at, known := positions[p]
		if !known {
			at = len(all)
			positions[p] = at
			all = append(all, TagChange{Part: p})
		}
		return &all[at]
	}
	for _, t := range added {
		change := find(t.Part)
		change.Added = append(change.Added, t.Names...)
	}
	for _, t := range removed {
		change := find(t.Part)
		change.Removed = append(change.Removed, t.Names...)
	}
	return all
}

// Apply returns the tags that a part with other tags has after the change.
func (c *TagChange) Apply(before []string) []string {
	isDone := make(map[string]bool, len(c.Removed))
	for _, name := range c.Removed {
		isDone[name] = true
	}
	var after []string
	for _, name := range slices.Concat(before, c.Added) {
		if !isDone[name] {
			isDone[name] = true
			after = append(after, name)
		}
	}
	return after
}
