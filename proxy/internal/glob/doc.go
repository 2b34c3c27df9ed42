// Package glob compares the topic patterns of the proxy's rules with each other, to find rules that
// cannot match.
package glob
