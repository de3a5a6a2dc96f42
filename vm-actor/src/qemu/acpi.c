/*
 * Marks absent vCPUs as "online capable" in QEMU's ACPI tables. Linux 6.12 otherwise reserves them only on a hypervisor that it
 * recognizes, and emulation is none. QEMU has no option for the flag, so this part of the preload library sets it in the array in
 * which QEMU builds the tables. The firmware computes the checksums later. Offsets are from ACPI 6.3, chapter 5.2.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

enum { LENGTH_AT = 4, REVISION_AT = 8, HEADER_BYTES = 36, FADT_MINOR_AT = 131, MADT_ENTRIES_AT = 44 };
enum { LOCAL_APIC = 0, LOCAL_APIC_BYTES = 8, FLAGS_AT = 4, ENABLED = 1, ONLINE_CAPABLE = 2 };

/* The public part of GLib's GArray. */
struct array {
  uint8_t *data;
  unsigned length;
};

static uint32_t length_of(const uint8_t *table) {
  uint32_t length;
  memcpy(&length, table + LENGTH_AT, sizeof length);
  return length;
}

/* Returns NULL unless the table is complete. QEMU writes a table's length last. */
static uint8_t *find_table(const struct array *tables, const char *signature) {
  for (uint32_t at = 0; tables->length - at >= HEADER_BYTES;) {
    uint8_t *table = tables->data + at;
    if (length_of(table) < HEADER_BYTES || length_of(table) > tables->length - at) break;
    if (memcmp(table, signature, 4) == 0) return table;
    at += length_of(table);
  }
  return NULL;
}

/* Returns whether there is an absent vCPU. */
static bool mark_absent_cpus(uint8_t *madt) {
  bool found = false;
  for (uint32_t at = MADT_ENTRIES_AT; at + LOCAL_APIC_BYTES <= length_of(madt) && madt[at + 1] != 0; at += madt[at + 1]) {
    if (madt[at] == LOCAL_APIC && (madt[at + FLAGS_AT] & ENABLED) == 0) {
      madt[at + FLAGS_AT] |= ONLINE_CAPABLE;
      found = true;
    }
  }
  return found;
}

/* QEMU pads the finished tables with this function. Their array is the only one that starts with the FACS. */
struct array *g_array_set_size(struct array *array, unsigned length) {
  struct array *(*real)(struct array *, unsigned) = dlsym(RTLD_NEXT, "g_array_set_size");
  if (array != NULL && array->length >= HEADER_BYTES && memcmp(array->data, "FACS", 4) == 0) {
    uint8_t *fadt = find_table(array, "FACP");
    uint8_t *madt = find_table(array, "APIC");
    if (fadt != NULL && madt != NULL && length_of(fadt) > FADT_MINOR_AT && mark_absent_cpus(madt)) {
      /* Linux reads the flag only if the FADT is of ACPI 6.3 or newer. */
      fadt[REVISION_AT] = 6;
      fadt[FADT_MINOR_AT] = 3;
    }
  }
  return real(array, length);
}
