package state

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"weir/internal/testkit/testseed"
	"weir/schema"
)

// words is a format for tests. A schema is a list of words, and can read records whose words it
// has.
type words struct{}

type wordSchema string

func (words) Parse(text string, _ []schema.Import) (schema.Schema, error) {
	if strings.Contains(text, "!") {
		return nil, errors.New("an exclamation mark is no word")
	}
	return wordSchema(strings.Join(strings.Fields(text), " ")), nil
}

func (w wordSchema) Text() string                  { return string(w) }
func (w wordSchema) Identity() string              { return string(w) }
func (w wordSchema) Render(string) (string, error) { return string(w), nil }

func (w wordSchema) ListTags() []schema.Tags                       { return nil }
func (w wordSchema) ChangeTags([]schema.TagChange) (string, error) { return string(w), nil }
func (w wordSchema) Fields() []string                              { return nil }

func (w wordSchema) Normalized() (string, error) {
	sorted := strings.Fields(string(w))
	slices.Sort(sorted)
	return strings.Join(sorted, " "), nil
}

func (w wordSchema) ExplainUnreadable(writer schema.Schema, _ schema.Names) []string {
	for _, word := range strings.Fields(writer.Text()) {
		if !slices.Contains(strings.Fields(string(w)), word) {
			return []string{word + " is missing"}
		}
	}
	return nil
}

func newWords() *State { return New(map[schema.Type]schema.Format{schema.Avro: words{}}) }

// confluentRecords are records that Confluent's registry 7.9.9 has written.
var confluentRecords = [][2]string{
	{`{"keytype":"NOOP","magic":0}`, ``},
	{
		`{"keytype":"SCHEMA","subject":"a-value","version":1,"magic":1}`,
		`{"subject":"a-value","version":1,"id":1,"schema":"a","deleted":false}`,
	},
	{`{"keytype":"SCHEMA","subject":"j-value","version":1,"magic":1}`,
		`{"subject":"j-value","version":1,"id":3,"schemaType":"JSON","metadata":{"properties":{"owner":"x"}},"schema":"{}","deleted":false}`},
	{`{"keytype":"CONFIG","magic":0}`, `{"compatibilityLevel":"FULL"}`},
	{`{"keytype":"MODE","subject":"j-value","magic":0}`, `{"subject":"j-value","mode":"READONLY"}`},
	{
		`{"keytype":"DELETE_SUBJECT","subject":"a-value","magic":0}`,
		`{"subject":"a-value","version":1}`,
	},
}

func TestApplyRecordsOfConfluent(t *testing.T) {
	s := newWords()
	for _, r := range confluentRecords {
		record := Record{Key: []byte(r[0])}
		if r[1] != "" {
			record.Value = []byte(r[1])
		}
		if err := s.Apply(record); err != nil {
			t.Errorf("%s: %v", r[0], err)
		}
	}
	if got := s.Subjects(OnlyActive); !slices.Equal(got, []string{"j-value"}) {
		t.Errorf("active subjects: %q", got)
	}
	if got := s.Subjects(OnlyDeleted); !slices.Equal(got, []string{"a-value"}) {
		t.Errorf("deleted subjects: %q", got)
	}
	if v, err := s.FindID(3, ""); err != nil || v[0].Metadata.Properties["owner"] != "x" {
		t.Errorf("schema 3: %v, %v", v, err)
	}
	if s.configFor("a-value").Level != schema.Full || s.modeFor("j-value") != ReadOnly {
		t.Error("the settings are missing")
	}
}

// TestRecordsAreThoseOfConfluent checks the bytes of records, because compaction compares keys byte
// by byte.
func TestRecordsAreThoseOfConfluent(t *testing.T) {
	s := newWords()
	var written []string
	add := func(records []Record, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range records {
			written = append(written, string(r.Key)+" "+string(r.Value))
			if err := s.Apply(r); err != nil {
				t.Fatal(err)
			}
		}
	}
	_, records, err := s.Register(Version{Subject: "a-value", Text: "a"}, false)
	add(records, err)
	_, records, err = s.ChangeConfig("", Config{Level: "full"})
	add(records, err)
	_, records, err = s.ChangeMode("j-value", "readonly", false)
	add(records, err)
	_, records, err = s.DeleteSubject("a-value", false)
	add(records, err)
	_, records, err = s.DeleteSubject("a-value", true)
	add(records, err)
	want := []string{
		confluentRecords[1][0] + " " + confluentRecords[1][1],
		confluentRecords[3][0] + " " + confluentRecords[3][1],
		confluentRecords[4][0] + " " + confluentRecords[4][1],
		confluentRecords[5][0] + " " + confluentRecords[5][1],
		confluentRecords[1][0] + " ",
	}
	if !slices.Equal(written, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(written, "\n"), strings.Join(want, "\n"))
	}
}

func TestApplyRefusesForeignRecords(t *testing.T) {
	for _, r := range [][2]string{
		{"", ""}, {"x", "{}"}, {"[]", "{}"}, {`{"keytype":"OTHER"}`, "{}"},
		{`{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}`, "x"},
		{`{"keytype":"SCHEMA","subject":"a","version":0,"magic":1}`, `{"id":1}`},
		{`{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}`, `{"id":-1}`},
		{`{"keytype":"CONFIG","magic":0}`, "x"},
		{`{"keytype":"DELETE_SUBJECT","subject":"a","magic":0}`, "x"},
	} {
		s := newWords()
		if err := s.Apply(Record{Key: []byte(r[0]), Value: []byte(r[1])}); err == nil {
			t.Errorf("%q: no error", r)
		}
		if len(s.Subjects(WithDeleted)) > 0 {
			t.Errorf("%q changed the state", r)
		}
	}
}

// TestRandomRequests sends random requests, and checks after each of them that every schema has one
// id, and every id one schema. At the end, the records lead to the same state again.
func TestRandomRequests(t *testing.T) {
	for seed := range testseed.Range(t, 50) {
		random := rand.New(rand.NewPCG(seed, 1))
		s := newWords()
		var log []Record
		ids := map[string]int32{} // by context and text
		texts := map[string]string{}
		for step := range 200 {
			subject := []string{"a", "b", "c", ":.x:a"}[random.IntN(4)]
			var records []Record
			var err error
			switch random.IntN(8) {
			case 0:
				_, records, err = s.DeleteSubject(subject, random.IntN(2) == 0)
			case 1:
				_, records, err = s.DeleteVersion(subject, int32(random.IntN(5)),
					random.IntN(2) == 0)
			case 2:
				_, records, err = s.ChangeConfig(subject, Config{
					Level: []schema.Level{"none", "full", "backward"}[random.IntN(3)],
				})
			default:
				var got *Registration
				text := strings.Join([]string{"p", "q", "r", "s"}[:1+random.IntN(4)], " ")
				got, records, err = s.Register(Version{Subject: subject, Text: text}, false)
				if err != nil {
					break
				}
				context, _ := splitSubject(subject)
				place := fmt.Sprint(context, " ", got.ID)
				if old, used := texts[place]; used && old != text {
					t.Fatalf("seed %d, step %d: id %s was given to %q and %q", seed, step, place,
						old, text)
				}
				texts[place] = text
				key := context + " " + text
				if old := ids[key]; old != 0 && old != got.ID && isStored(s, context, old) {
					t.Fatalf("seed %d, step %d: %q has the ids %d and %d", seed, step, key, old,
						got.ID)
				}
				ids[key] = got.ID
			}
			var known *Error
			if err != nil && !errors.As(err, &known) {
				t.Fatalf("seed %d, step %d: %v", seed, step, err)
			}
			for _, r := range records {
				log = append(log, r)
				if err := s.Apply(r); err != nil {
					t.Fatalf("seed %d, step %d: %v", seed, step, err)
				}
			}
		}
		again := newWords()
		for _, r := range log {
			if err := again.Apply(r); err != nil {
				t.Fatal(err)
			}
		}
		if got, want := describe(again), describe(s); got != want {
			t.Fatalf("seed %d: the records lead to\n%s\nwant\n%s", seed, got, want)
		}
	}
}

// isStored reports whether a context has a schema with an id.
func isStored(s *State, context string, id int32) bool {
	_, err := s.FindID(id, QualifySubject(context, ""))
	return err == nil
}

func describe(s *State) string {
	var out strings.Builder
	for _, name := range s.Subjects(WithDeleted) {
		for _, v := range s.subjects[name] {
			fmt.Fprintln(&out, name, v.Number, v.ID, v.Text, v.Deleted)
		}
	}
	return out.String()
}

func FuzzApply(f *testing.F) {
	for _, r := range confluentRecords {
		f.Add([]byte(r[0]), []byte(r[1]))
	}
	f.Fuzz(func(_ *testing.T, key, value []byte) {
		s := newWords()
		for _, r := range confluentRecords {
			_ = s.Apply(Record{Key: []byte(r[0]), Value: []byte(r[1])})
		}
		_ = s.Apply(Record{Key: key, Value: value}) // must not panic
	})
}
