/**
 * Encodes and decodes the memory pages, disk blocks and device state of a live migration.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.migration.page;
