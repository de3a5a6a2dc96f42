package dev.stardust.ops.cli.docker.container;

import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.state.Events;
import dev.stardust.ops.cli.docker.state.Records;
import dev.stardust.ops.cli.docker.state.Scope;
import java.io.IOException;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;

/** The gateway's containers by id and name. Thread-safe. */
final class Containers {
    private static final Pattern NAME = Pattern.compile("[a-zA-Z0-9][a-zA-Z0-9_.-]{0,252}");

    private final Records<Container> records;
    private final Events events;

    Containers(Scope scope, Events events) throws IOException {
        records = scope.records("containers", Container.class);
        this.events = events;
    }

    /** Returns the newest container first. */
    List<Container> all() {
        return records.values().stream()
                .sorted(Comparator.comparing((Container each) -> Instant.parse(each.created))
                        .reversed())
                .toList();
    }

    Container require(String key) {
        return records.find(key).or(() -> named(key.replaceFirst("^/", ""))).orElseGet(() -> {
            List<Container> found = records.values().stream()
                    .filter(each -> each.id.startsWith(key))
                    .toList();
            if (found.size() != 1) {
                throw found.isEmpty()
                        ? missing(key)
                        : DockerException.invalid("multiple IDs found with provided prefix: " + key);
            }
            return found.get(0);
        });
    }

    static DockerException missing(String key) {
        return DockerException.notFound("No such container: " + key);
    }

    private Optional<Container> named(String name) {
        return records.values().stream().filter(each -> each.name.equals(name)).findAny();
    }

    /** Adds or renames a container. */
    synchronized void name(Container container, String typed) {
        String name = typed.replaceFirst("^/", "");
        if (!NAME.matcher(name).matches()) {
            throw DockerException.invalid(
                    "Invalid container name (" + name + "), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed");
        }
        named(name).ifPresent(other -> {
            throw DockerException.conflict(
                    "Conflict. The container name \"/" + name + "\" is already in use by container \"" + other.id
                            + "\". You have to remove (or rename) that container to be able to reuse that name.");
        });
        container.name = name;
        save(container);
    }

    /** The containers of tests end with the gateway, so they are not written. */
    void save(Container container) {
        records.put(container.id, container, !container.ofTest() && !container.runsCleaner());
    }

    void forget(Container container) {
        records.remove(container.id);
    }

    /** Runs an operation that excludes all others on this container. */
    void locked(Container container, Step step) throws IOException {
        container.lock.lock();
        try {
            if (container.removal.isDone()) {
                throw missing(container.id);
            }
            step.run();
        } finally {
            container.operations.incrementAndGet();
            container.lock.unlock();
        }
    }

    interface Step {
        void run() throws IOException;
    }

    void announce(Container container, String action) {
        Map<String, String> attributes = container.labels();
        attributes.put("name", container.name);
        attributes.put("image", container.image());
        if (action.equals("die")) {
            attributes.put("exitCode", Integer.toString(container.exitCode));
        }
        events.publish("container", action, container.id, attributes);
    }
}
