// Package registry lets Confluent's serializers for Python and JavaScript, and franz-go's client
// for schema registries, register, read and evolve schemas. They use the registry of a broker, and
// weir registry. Their deserializers also read what weir produce --readable writes. The package needs
// Python with pip, and Node.js with npm. The test for Java runs if CONFLUENT_CLASSPATH is set.
package registry
