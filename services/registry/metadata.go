package registry

import "weir/schema"

// about returns the handler for what a registry says of itself.
func about(describe func(*Config) any) handler {
	return func(s *server, _ *request) (any, error) { return describe(&s.Config), nil }
}

func describeRoot(*Config) any { return struct{}{} }

func listTypes(*Config) any {
	return []schema.Type{schema.JSONSchema, schema.Protobuf, schema.Avro}
}

func describeCluster(c *Config) any {
	type clusters struct {
		Kafka    string `json:"kafka-cluster"`
		Registry string `json:"schema-registry-cluster"`
	}
	type scope struct {
		Path     []string `json:"path"`
		Clusters clusters `json:"clusters"`
	}
	return map[string]scope{"scope": {[]string{}, clusters{c.ClusterID(), c.Group}}}
}

func describeVersion(c *Config) any {
	return map[string]string{"version": c.Version, "commitId": ""}
}

// describeDeployment answers that the operator has not described the registry.
func describeDeployment(*Config) any { return map[string][]string{"attributes": {}} }
