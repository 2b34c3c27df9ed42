// Package permits lets a program skip the requests that a broker would deny. Brokers log each denial, and
// requests for optional details would bury the real attempts in their audit trail.
//
// It is not access control: the brokers still authorize every request that is sent.
package permits
