package brokertest

// Branch starts a broker with the topics, records and consumer groups of another Kafka cluster, the
// source, at the address host:port. The source never changes. [Reset] returns to the state that the
// source had when the broker started:
//
//	b := brokertest.Start(t, brokertest.Branch("staging:9092"),
//		brokertest.Set("branch.topics", "orders.*"))
//
// docs/test/branches.md describes branches, and docs/reference/configuration.md their settings, which begin with
// "branch".
func Branch(source string) Option { return Set("branch", source) }
