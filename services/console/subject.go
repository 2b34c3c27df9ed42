package console

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"weir/schema/remote"
)

// levels are the levels of compatibility, with what they mean.
var levels = [][2]string{
	{"BACKWARD", "consumers with the new schema can read the records of the previous version"},
	{"BACKWARD_TRANSITIVE", "consumers with the new schema can read the records of all versions"},
	{"FORWARD", "consumers with the previous version can read the new records"},
	{"FORWARD_TRANSITIVE", "consumers with any version can read the new records"},
	{"FULL", "both, for the previous version"},
	{"FULL_TRANSITIVE", "both, for all versions"},
	{"NONE", "compatibility is not checked"},
}

// subjectPage shows the versions of a subject and one of their schemas.
type subjectPage struct {
	form
	Name     string
	Versions []remote.Version // the newest first
	Headings []heading
	Shown    remote.Version
	Text     string
	Against  int32  // the version with which Shown is compared, or 0
	Lines    []line // the differences, if Against is set
	Others   []remote.Version
	Level    string
	OwnLevel bool
	Chosen   string // the level in the form, "" for the default
	Levels   [][2]string
	Gone     bool // all versions are deleted
}

var versionColumns = []column[remote.Version]{
	numberColumn("version", "Version", func(v *remote.Version) int32 { return v.Number }),
	numberColumn("id", "Schema ID", func(v *remote.Version) int32 { return v.ID }),
	textColumn("type", "Type", func(v *remote.Version) string { return v.Format() }),
	numberColumn("references", "References", func(v *remote.Version) int { return len(v.References) }),
}

// showSubject shows the latest version of a subject or the one in the address. The address can name
// another version to compare it with.
func showSubject(k *cluster, r *http.Request, f form) (*page, error) {
	name := r.URL.Query().Get("name")
	versions, err := k.versions(r, name)
	if err != nil {
		return nil, err
	}
	p := &subjectPage{form: f, Name: name, Versions: versions, Levels: levels}
	p.Gone = !slices.ContainsFunc(versions, func(v remote.Version) bool { return !v.Deleted })
	latest := max(0, slices.IndexFunc(versions, func(v remote.Version) bool { return !v.Deleted }))
	p.Shown = versions[latest]
	if number := r.URL.Query().Get("version"); number != "" {
		if p.Shown, err = findVersion(versions, name, number); err != nil {
			return nil, err
		}
	}
	p.Text = readableSchema(p.Shown)
	if number := r.URL.Query().Get("against"); number != "" {
		other, err := findVersion(versions, name, number)
		if err != nil {
			return nil, err
		}
		p.Against = other.Number
		p.Lines = compareLines(readableSchema(other), p.Text)
	}
	for _, v := range versions {
		if v.Number != p.Shown.Number {
			p.Others = append(p.Others, v)
		}
	}
	if p.Level, p.OwnLevel, err = k.schemas.Level(r.Context(), name); err != nil {
		return nil, registryFailure(err)
	}
	if p.Chosen = f.Value("level"); f.Values == nil && p.OwnLevel {
		p.Chosen = p.Level
	}
	p.Headings = sortRows(r, "sort", p.Versions, versionColumns)
	return &page{Template: "subject", Title: name, Section: "schemas", Data: p}, nil
}

// versions returns the versions of a subject, the newest first.
func (c *cluster) versions(r *http.Request, name string) ([]remote.Version, error) {
	if c.schemas == nil {
		return nil, notFound("This console has no schema registry configured.")
	}
	if err := c.maySeeSubject(r.Context(), name); err != nil {
		return nil, err
	}
	versions, err := c.schemas.ListVersions(r.Context(), name)
	if err != nil {
		return nil, registryFailure(err)
	}
	if len(versions) == 0 {
		return nil, notFound("Subject %s does not exist.", safe(name))
	}
	slices.SortFunc(versions, func(a, b remote.Version) int { return cmp.Compare(b.Number, a.Number) })
	return versions, nil
}

func findVersion(versions []remote.Version, name, number string) (remote.Version, error) {
	for _, v := range versions {
		if fmt.Sprint(v.Number) == number {
			return v, nil
		}
	}
	return remote.Version{}, notFound("Subject %s has no version %s.", safe(name), safe(number))
}

// readableSchema returns the text of a schema. Those in JSON get line breaks.
func readableSchema(v remote.Version) string {
	text, _ := visible(indented([]byte(v.Text)), maxSchema)
	return text
}

// maxSchema is how much of a schema a page shows, in bytes.
const maxSchema = 4 << 20

// changeSubject changes the compatibility level of a subject.
func changeSubject(k *cluster, r *http.Request) (string, error) {
	name := r.URL.Query().Get("name")
	if err := k.mayChangeSchemas(r.Context(), name); err != nil {
		return "", err
	}
	level := r.PostFormValue("level")
	before, isOwn, unknown := k.schemas.Level(r.Context(), name) // only for the notice
	if !isOwn {
		before = ""
	}
	err := k.schemas.SetLevel(r.Context(), name, level)
	k.auditSchemas("SetCompatibility", name, err)
	return subjectAddress("/subject", name, "done", doneUnless(unknown == nil && before == level, "level")),
		registryFailure(err)
}
