/** Encodes and decodes the memory pages, disk blocks and device state of a live migration. */
package dev.stardust.migration.page;
