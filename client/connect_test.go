package client

import "testing"

func TestPrincipal(t *testing.T) {
	const scram = `org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" password="a"`
	sasl := func(mechanism, module string) Properties {
		return Properties{"security.protocol": "sasl_ssl", "sasl.mechanism": mechanism, "sasl.jaas.config": module}
	}
	for _, c := range []struct {
		p    Properties
		want string
	}{
		{Properties{}, "User:ANONYMOUS"},
		{Properties{"security.protocol": "SSL"}, ""},
		{sasl("SCRAM-SHA-256", scram+";"), "User:alice"},
		{sasl("SCRAM-SHA-256", scram+" tokenauth=true;"), ""}, // the name is the id of a delegation token
		{sasl("OAUTHBEARER", scram+";"), ""},
	} {
		if got := c.p.Principal(); got != c.want {
			t.Errorf("%v: got %q, want %q", c.p, got, c.want)
		}
	}
}
