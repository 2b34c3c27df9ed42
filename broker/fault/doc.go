// Package fault has the faults that tests inject through the control API, and decides which requests
// they hit. Package api carries them out. docs/reference/control.md describes them for users.
//
// Start with Spec in spec.go, and Set in set.go. split.go finds the selected parts of a request, and
// errors.go has the errors that each request type can return. observer.go shows a test which
// partitions are being fetched, subscriptions.go and lookups.go which topics a group wants,
// pollers.go whether a Fetch is a member's, and activity.go who was active last.
package fault
