// Package record defines the data that the object runtime stores and transmits, and its encodings:
// write batches, socket frames, page patches, quarantine state and object IDs. It is not a stable
// API.
//
// Replicas compare encoded bytes, so each value has exactly one encoding per format version and
// [field.Reader] rejects all others.
package record
