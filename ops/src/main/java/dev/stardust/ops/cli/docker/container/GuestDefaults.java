package dev.stardust.ops.cli.docker.container;

/**
 * The options of {@code docker-api start} that apply to all containers.
 *
 * @param memory the memory of a container that sets no limit, such as {@code 1GiB}
 * @param ttlS how long the guests of tests outlive the gateway
 */
public record GuestDefaults(boolean warm, Isolation runtime, String memory, int ttlS) {
    /** The values of {@code --runtime}. */
    public enum Isolation {
        auto,
        vm,
        container
    }
}
