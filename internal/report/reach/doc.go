// Package reach describes which nodes cannot reach each other. Package broker/internal/cluster/probe measures it, and
// the controller acts on it. Decision 0032 has the rules.
package reach
