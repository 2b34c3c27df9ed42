// Package reach describes which nodes cannot reach each other. Package broker/probe measures it, and
// the controller acts on it. Decision 0032 has the rules.
package reach
