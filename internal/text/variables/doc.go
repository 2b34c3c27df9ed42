// Package variables knows the environment variables that begin with WEIR_ but set no config of a broker.
package variables
