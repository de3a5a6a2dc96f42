package dev.stardust.vm.catalog;

/**
 * A VM's move to another host, in the cluster state. The same fields describe the leased capacity reservation ({@code
 * moving/VM}) and the migration ({@code migrations/VM}).
 *
 * @param attempt id of the migration attempt
 * @param target id of the target host
 * @param state the migration's state; null for a reservation
 */
public record MoveEntry(String attempt, String target, String state) {
    /** The prefix of the attempt id in a reservation for a VM that moves while it is stopped. */
    public static final String RELOCATION = "relocation-";

    boolean open() {
        return "open".equals(state);
    }
}
