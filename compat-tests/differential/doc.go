// Package differential sends the same requests to Apache Kafka and to the broker under test, and
// compares the responses field by field.
//
// It contains only tests. A case (cases_*_test.go) is a script of requests that runs against each
// broker in turn, with the same topic names. rules_test.go lists the fields that may differ between
// any two brokers (ids, addresses, times), and the differences that docs/reference/compatibility.md
// documents. raw_test.go sends bytes that are not valid requests. users_test.go repeats requests of
// every API key as users with different permissions. old_test.go compares the versions that Kafka 4
// has removed with Kafka 3.9. Start reading at differential_test.go.
//
// random_test.go sends seeded random sequences of requests, called episodes, to both brokers in
// lockstep. random_episode_test.go states their invariants, and rules_random_test.go lists the
// differences that they allow. WEIR_SEED selects the first seed, and WEIR_DIFF_EPISODES the number
// of seeds per profile.
//
// If WEIR_COMPAT_KAFKA is set, both brokers are Kafka, and every difference is an error in a case
// or in the rules.
package differential
