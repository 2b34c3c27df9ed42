// Package spelling finds the name that a user may have meant.
package spelling
