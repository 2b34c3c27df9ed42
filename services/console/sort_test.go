package console

import (
	"fmt"
	"net/http/httptest"
	"testing"
)

func TestSortRows(t *testing.T) {
	type row struct {
		name string
		size int
	}
	columns := []column[row]{textColumn("name", "Name", func(r *row) string { return r.name }),
		numberColumn("size", "Size", func(r *row) int { return r.size })}
	for _, x := range []struct{ query, want, name, size string }{
		{"", "b a C", "?sort=name", "?sort=-size"},
		{"sort=name&done=set", "a b C", "?sort=-name", "?sort=-size"},
		{"sort=-name&search=x", "C b a", "?search=x&sort=name", "?search=x&sort=-size"},
		{"sort=-size", "C b a", "?sort=name", "?sort=size"},
		{"sort=size", "b a C", "?sort=name", "?sort=-size"},
		{"sort=other", "b a C", "?sort=name", "?sort=-size"},
	} {
		rows := []row{{"b", 1}, {"a", 1}, {"C", 2}}
		headings := sortRows(httptest.NewRequest("GET", "/?"+x.query, nil), "sort", rows, columns)
		got := ""
		for _, r := range rows {
			got += r.name + " "
		}
		if got != x.want+" " || headings[0].Link != x.name || headings[1].Link != x.size {
			t.Errorf("%q: %s with the links %s and %s", x.query, got, headings[0].Link, headings[1].Link)
		}
		if x.query == "sort=-size" && (headings[1].Sorted != "descending" || headings[0].Sorted != "") {
			t.Errorf("%q: the headers say %v", x.query, headings)
		}
	}
}

// The lists of all pages can be sorted.
func TestSortedPages(t *testing.T) {
	s := start(t)
	for name, partitions := range map[string]int32{"first": 1, "second": 12, "third": 3} {
		s.create(name, partitions)
	}
	s.contains(s.get("/", 200), "first", "second", "third")
	s.contains(s.get("/?sort=partitions", 200), "first", "third", "second")
	s.contains(s.get("/?sort=-partitions", 200), "second", "third", "first")
	s.contains(s.source("/?sort=-partitions", 200), `aria-sort="descending"`, `href="?sort=partitions"`)
	s.contains(s.get("/topics/second/partitions?sort=-partition", 200), "11 1 1 1", "10 1 1 1")
	for _, path := range []string{"/groups?sort=-lag", "/users?sort=name", "/acls?sort=name"} {
		s.get(path, 200)
	}
}

func TestListsHavePages(t *testing.T) {
	s := start(t)
	var names []string
	for i := range 2*rowsPerPage + 1 {
		names = append(names, fmt.Sprintf("t%03d", i))
	}
	if _, err := s.admin.CreateTopics(t.Context(), 1, 1, nil, append(names, "other")...); err != nil {
		t.Fatal(err)
	}
	const list = "/?search=t0&sort=-name"
	s.lacks(s.source(list, 200), "Pages of the list")
	second := s.source("/?page=2&sort=-name", 200)
	s.contains(second, `href="?sort=name"`, ">t100<", ">t001<", "101 to 200 of 202", `rel="prev" href="?page=1&amp;sort=-name"`,
		`rel="next" href="?page=3&amp;sort=-name"`)
	s.lacks(second, ">t101<", ">t000<")
	for page, want := range map[string]string{"9": "201 to 202 of 202 Previous", "-1": "1 to 100 of 202 Next", "x": "1 to 100 of 202 Next"} {
		s.contains(s.get("/?page="+page, 200), want)
	}
}
