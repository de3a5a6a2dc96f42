package dev.stardust.cluster.stream;

/** Calls setsockopt(2) for socket options that Java does not support. */
@FunctionalInterface
public interface SocketOptions {

    /** For a platform without these options. */
    SocketOptions NONE = (fd, level, name, value) -> false;

    /** Sets an option, and returns whether the kernel accepted it. */
    boolean set(int fd, int level, int name, int value);
}
