package console

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// column is a column of a list. Its header is a link that sorts the list by it.
type column[T any] struct {
	Name    string // of the order, in the address
	Title   string
	Number  bool // is aligned to the right, and begins with the largest
	compare func(a, b *T) int
}

// textColumn returns a column that is sorted as text, without regard to case.
func textColumn[T any](name, title string, value func(*T) string) column[T] {
	return column[T]{
		Name:   name,
		Title:  title,
		Number: false,
		compare: func(a, b *T) int {
			x, y := value(a), value(b)
			return cmp.Or(strings.Compare(strings.ToLower(x), strings.ToLower(y)), strings.Compare(x, y))
		},
	}
}

// numberColumn returns a column that is sorted by a number.
func numberColumn[T any, N int | int32 | int64 | float64](name, title string, value func(*T) N) column[T] {
	return column[T]{
		Name:    name,
		Title:   title,
		Number:  true,
		compare: func(a, b *T) int { return cmp.Compare(value(a), value(b)) },
	}
}

// idColumn returns a column with the numbers of brokers or partitions, which are names.
func idColumn[T any, N int32 | int64](name, title string, value func(*T) N) column[T] {
	c := numberColumn(name, title, value)
	c.Number = false
	return c
}

// heading is the header of a column on a page.
type heading struct {
	Title  string
	Link   string // sorts the list by this column, or the other way round
	Number bool
	Sorted string // the value of aria-sort, or ""
}

// sortRows sorts a list as the address asks, and returns the headers of its columns. field is the
// name of the order in the address. Without an order, the list stays as it is.
func sortRows[T any](r *http.Request, field string, rows []T, columns []column[T]) []heading {
	query := r.URL.Query()
	query.Del("done")
	query.Del("page")
	wanted, down := strings.CutPrefix(query.Get(field), "-")
	headings := make([]heading, len(columns))
	for i, c := range columns {
		h := heading{Title: c.Title, Number: c.Number}
		order := c.Name
		if c.Number {
			order = "-" + c.Name
		}
		if c.Name == wanted {
			h.Sorted, order = "ascending", "-"+c.Name
			if down {
				h.Sorted, order = "descending", c.Name
			}
			slices.SortStableFunc(rows, func(a, b T) int {
				if down {
					return c.compare(&b, &a)
				}
				return c.compare(&a, &b)
			})
		}
		query.Set(field, order)
		h.Link = "?" + query.Encode()
		headings[i] = h
	}
	return headings
}

// rowsPerPage is the length of a page of a list.
const rowsPerPage = 100

// pager says which rows of a list a page has, counted from 1. The links are "" at the ends.
type pager struct {
	From, To, All  int
	Previous, Next string
}

// pageOf returns the page that the address asks for, or the last one if the list has become shorter.
func pageOf[T any](r *http.Request, rows []T) ([]T, pager) {
	query := r.URL.Query()
	query.Del("done")
	last := max(1, (len(rows)+rowsPerPage-1)/rowsPerPage)
	number, _ := strconv.Atoi(query.Get("page")) // anything else is the first page
	number = min(max(number, 1), last)
	link := func(n int) string {
		if n < 1 || n > last {
			return ""
		}
		query.Set("page", strconv.Itoa(n))
		return "?" + query.Encode()
	}
	from, to := (number-1)*rowsPerPage, min(number*rowsPerPage, len(rows))
	return rows[from:to], pager{from + 1, to, len(rows), link(number - 1), link(number + 1)}
}
