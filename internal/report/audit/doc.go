// Package audit writes the audit trail: one log line for each administrative change, denial and
// failed authentication. docs/reference/audit.md describes the lines. Start with Log.
//
// The trail has these limits:
//
//   - Values are escaped, and truncated at 1024 bytes.
//   - Each minute has capacity for 100 different events of a kind per client, and 1000 in total. Beyond
//     that, each of the first 1000 clients still gets one line and a count, and the others share a count.
//   - After the first 10,000 resources of a request, lines have fewer details. If such a request fails as
//     a whole, one line stands for the rest.
//   - An offset reset is the same request as the commit of a consumer that assigns its own partitions. So
//     the first commit of such a consumer appears as a reset, and a client that imitates one can hide its
//     later resets on that connection if they only move offsets forwards. Likewise, the removal of a member
//     is not logged if the client identifies itself as that member.
package audit
