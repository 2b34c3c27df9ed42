package console

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"strings"
)

// confirmation is the last step of every change that can lose data or carries out a plan. Other changes have
// none. The template "confirm" draws it. The invariants, which need no JavaScript:
//
//  1. A page with a confirmation has no field that the confirmation ignores. The user selects on one
//     page, and confirms on the next. TestConfirmationsStandAlone checks all templates for this.
//  2. A page with a selection form never opens with a plan.
//  3. Fields has the result of the selection, such as offsets, and not its terms, such as "all
//     records". So nothing that appears later becomes part of the action.
//  4. Fields has shownField, which identifies all that the plan relies on. If that has changed, the
//     confirmation is rejected: see checkUnchanged. New records are never part of it.
type confirmation struct {
	Action  string     // where the form is sent; "" for the address of the page
	Fields  url.Values // what the page shows, as hidden fields
	Option  *option    // or nil
	Warning string     // shown above the button, or ""
	Button  string
	Danger  bool   // the action cannot be undone
	Cancel  string // the address of the page to return to, or ""
}

// option is a field that is sent with a confirmation, and does not change its plan.
type option struct{ Label, Name, Value, Placeholder string }

// question is a page that has only some sentences and a confirmation.
type question struct {
	Text    string
	Details []string
	Confirm confirmation
}

func (q *question) page(section string) *page {
	return &page{Template: "question", Title: q.Confirm.Button, Section: section, Data: q}
}

// editField in a query asks for the selection form with the query's values, instead of their plan.
const editField = "edit"

// editAddress returns the address of the selection form from which the plan of a request came.
func editAddress(r *http.Request) string {
	query := r.URL.Query()
	query.Set(editField, "1")
	return r.URL.EscapedPath() + "?" + query.Encode()
}

// shownField identifies the state of the object that a confirmation has shown.
const shownField = "shown"

// stateOf returns a value for shownField. The parts must not contain pointers.
func stateOf(parts ...any) string {
	h := sha256.New()
	for _, part := range parts {
		_, _ = fmt.Fprintf(h, "%#v\n", part) // a hash accepts everything
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// hasChanged reports whether a request's page has shown another state than now. Scripts send none.
func hasChanged(r *http.Request, now string) bool {
	return r.PostForm.Has(shownField) && r.PostFormValue(shownField) != now
}

// checkUnchanged returns the error for a confirmation whose object has changed. what says how.
func checkUnchanged(r *http.Request, now, what string) error {
	if hasChanged(r, now) {
		return outdated(what)
	}
	return nil
}

func outdated(what string) error {
	return invalid("%s after the page was shown, so nothing was changed. Review the current state, and try again.", what)
}

// joinFields returns the Field of each row as one value, because the number of a form's fields is limited.
func joinFields[T interface{ Field() string }](rows []T) []string {
	fields := make([]string, len(rows))
	for i, row := range rows {
		fields[i] = row.Field()
	}
	return []string{strings.Join(fields, " ")}
}

// splitFields reverses joinFields. It also accepts one value for each row.
func splitFields(values []string) (fields []string) {
	for _, value := range values {
		fields = append(fields, strings.Split(value, " ")...)
	}
	return fields
}
