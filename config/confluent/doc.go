// Package confluent reads the settings of Confluent's schema registry, as people have them in
// properties files and environment variables.
//
// Start with ReadRegistry.
package confluent
