package console

import "testing"

func TestQuotas(t *testing.T) {
	s := start(t)
	s.contains(s.get("/quotas", 200), "No quotas yet")
	s.contains(s.post("/quotas", 422, "limit", "producer_byte_rate", "value", "1"), "Enter a user, a client ID or an IP address.")
	s.contains(s.post("/quotas", 422, "user", "ada", "limit", "producer_byte_rate", "value", "much"), "Enter a limit")
	s.contains(s.post("/quotas", 422, "ip", "127.0.0.1", "limit", "producer_byte_rate", "value", "1"), "producer_byte_rate")
	s.contains(s.post("/quotas", 200, "user", "ada", "client", "*", "limit", "producer_byte_rate", "value", "10MB"),
		"The quota was set.", "ada default any produce 10 MB per second")
	s.contains(s.post("/quotas", 200, "ip", "127.0.0.1", "limit", "connection_creation_rate", "value", "20"),
		"127.0.0.1 connection rate 20 connections per second")
	s.contains(s.post("/quotas", 200, "user", "ada", "client", "*", "limit", "producer_byte_rate", "action", "delete"),
		"The quota was removed.", "127.0.0.1")
	s.lacks(s.get("/quotas", 200), "ada")
}
