package reach

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Failure says that a node cannot connect to another one.
type Failure struct {
	From    int32  `json:"from"`
	To      int32  `json:"to"`
	Address string `json:"address"`
	Error   string `json:"error"`
}

// String returns the failure as a sentence without a period.
func (f Failure) String() string {
	return fmt.Sprintf("node %d cannot reach node %d at %s: %s", f.From, f.To, f.Address, f.Error)
}

// Cause returns the innermost part of the error, such as "connection refused".
func (f Failure) Cause() string {
	parts := strings.Split(f.Error, ": ")
	return parts[len(parts)-1]
}

// Sorted orders failures by their target, in place, and keeps one for each source and address.
func Sorted(all []Failure) []Failure {
	compare := func(a, b Failure) int {
		return cmp.Or(cmp.Compare(a.To, b.To), cmp.Compare(a.From, b.From), cmp.Compare(a.Address, b.Address))
	}
	slices.SortStableFunc(all, compare)
	return slices.CompactFunc(all, func(a, b Failure) bool { return compare(a, b) == 0 })
}

// Find returns the failure from one node to another, or nil.
func Find(all []Failure, from, to int32) *Failure {
	if i := slices.IndexFunc(all, func(f Failure) bool { return f.From == from && f.To == to }); i >= 0 {
		return &all[i]
	}
	return nil
}

// Report is what a broker knows about the inter-broker addresses of the others. It covers the
// registrations up to the metadata offset of its heartbeat, and is empty in a healthy cluster.
type Report struct {
	Failures []Failure `json:",omitempty"`
	// Unverified are the brokers without a result since they, or the sender, entered service.
	Unverified []int32 `json:",omitempty"`
	// Confirmed are the brokers that the controller has asked about, and that have responded since.
	Confirmed []int32 `json:",omitempty"`
}

// IsEmpty reports whether a heartbeat can omit the report.
func (r *Report) IsEmpty() bool { return len(r.Failures)+len(r.Unverified)+len(r.Confirmed) == 0 }
