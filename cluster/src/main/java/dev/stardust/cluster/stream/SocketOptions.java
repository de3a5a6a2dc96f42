package dev.stardust.cluster.stream;

/** setsockopt(2) for the options that Java does not know. */
@FunctionalInterface
public interface SocketOptions {

    /** Of a system that has none. */
    SocketOptions NONE = (fd, level, name, value) -> false;

    /** Whether the system took it. */
    boolean set(int fd, int level, int name, int value);
}
