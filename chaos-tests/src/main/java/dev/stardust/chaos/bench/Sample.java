package dev.stardust.chaos.bench;

/**
 * The measurements of one migration.
 *
 * @param moved the statistics that Stardust or QEMU reported
 * @param verdict the guest's own view
 * @param wireBytes bytes that the source sent, counted at its veth, minus idle traffic
 * @param backBytes bytes that the source received, counted the same way
 */
record Sample(MigrationSubject.Moved moved, GuestVerdict verdict, long wireBytes, long backBytes) {}
