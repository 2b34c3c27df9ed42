// Package flow describes who writes to each topic and which groups read it, and draws that for the console and
// for the reports of failed tests.
//
// An arrow leads from a client to a topic, or from a topic to a group. None leads from a group to a client:
// brokers do not see which input caused an output, and unrelated applications share default client ids.
//
// wire.go has the request for a broker's producers. picture.go selects what fits into a picture, and
// svg.go lays that out with Dagre.
package flow
