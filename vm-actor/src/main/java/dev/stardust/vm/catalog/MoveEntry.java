package dev.stardust.vm.catalog;

/**
 * What the registry says of a VM's way to another host: room booked there under {@code moving/VM}, with a lease, and the
 * migration itself under {@code migrations/VM}. Both have these fields.
 *
 * @param attempt id of the migration's attempt
 * @param target id of the host it goes to
 * @param state of a migration, null of a booking
 */
public record MoveEntry(String attempt, String target, String state) {
    /** Starts the attempt of a booking for a VM that moves while it is stopped. */
    public static final String RELOCATION = "relocation-";

    boolean open() {
        return "open".equals(state);
    }
}
