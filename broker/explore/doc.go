// Package explore decides what weir run --explore does to a test suite, and what follows from it. docs/test/explore.md is
// its manual. It is pure: the caller supplies the time, serializes the calls, and carries out the decisions.
//
// A Machine sees one run. In the undisturbed run, it makes a Survey of the topics that may be inputs and outputs. A Search
// turns that into a Plan for each further run, in which the Machine runs probes, one at a time:
//
//	withholding  Nobody gets records for a window. A topic that is written meanwhile is no output.
//	delivering   One reader gets one record, and up to two more while no output follows.
//	holding      The output is held, or has been rejected. A commit of the input now makes its group a suspect.
//	continuing   After a rejection without a commit, the reader gets the next record, whose commit would cover the input.
//	draining     No commit came. The output is released, and another topic may follow it.
//	silencing    The output is released but hidden, and the group is rewound. Nobody writes the output for a window.
//	confirming   The same reader gets the same records again. The output must be written again in time, and then
//	             stay silent for as long as the two writes were apart, which a periodic producer does not.
//
// Two topics are a pair if, in the undisturbed run, one gets its first record within 10 s of a delivery from the other.
// The latest eight inputs count. A pair's window is twice that lag plus 1.5 s. Random topic names take one more run, and
// are then recognized by their other words and their order. Tests cannot see a held output, also through the control API.
//
// One run holds the outputs of all pairs, and each rejection takes a run of its own. A pair gets a second try if its test
// ends too early; a rejected output then has only a window for its retry, instead of 6.5 s. A cluster is checked like one
// broker.
//
// Invariants:
//
//  1. The order of commit and output is observed, never inferred. An output in a transaction counts as stored when the
//     transaction commits, and so do its offsets.
//  2. Causation takes two interventions: the output is absent while the input is withheld, and follows both deliveries.
//  3. A reader is a connection, and the rewind proves its group. Record contents are ignored. Client ids only help to
//     choose the suspect, and to name the library and the group of a result that is no report.
//  4. A report needs the confirming write, so no timeout yields one. It stands if the test ends during the silence after it.
//  5. No probe outlives its test: a reset, an injected fault and the end of the suite each end it.
package explore
