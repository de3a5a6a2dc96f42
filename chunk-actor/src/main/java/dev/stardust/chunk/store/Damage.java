package dev.stardust.chunk.store;

/**
 * Describes a damaged chunk record that a scrub (integrity check) of the chunk store found.
 *
 * @param segment the segment's number
 * @param offset the record's offset in the segment
 * @param fingerprint bytes 8..15 of the chunk id, as a big-endian number
 * @param reason a description of the damage
 */
public record Damage(int segment, int offset, long fingerprint, String reason) {}
