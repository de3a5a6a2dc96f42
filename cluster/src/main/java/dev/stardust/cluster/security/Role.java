package dev.stardust.cluster.security;

import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;

/** What an API token may do. Each role includes the earlier ones. */
public enum Role {
    /** Lists and watches. */
    VIEWER,
    /** Manages VMs, but cannot reach the files, the network or the credentials of a host. */
    OPERATOR,
    ADMINISTRATOR;

    public static Optional<Role> of(String label) {
        return Stream.of(values()).filter(role -> role.label().equals(label)).findFirst();
    }

    public String label() {
        return name().toLowerCase(Locale.ROOT);
    }

    public boolean includes(Role other) {
        return compareTo(other) >= 0;
    }
}
