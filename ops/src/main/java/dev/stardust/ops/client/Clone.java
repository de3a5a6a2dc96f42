package dev.stardust.ops.client;

import dev.stardust.ops.client.StardustException.Code;
import java.net.InetSocketAddress;

/** A clone that is removed when it is closed. Pass its {@link #name} to {@link StardustClient} for all other operations. */
public final class Clone implements AutoCloseable {
    private final StardustClient client;
    private final String name;
    private final String id;

    /** @param id distinguishes this clone from a later VM of its name */
    Clone(StardustClient client, String name, String id) {
        this.client = client;
        this.name = name;
        this.id = id;
    }

    /** Returns the name of the clone's VM. */
    public String name() {
        return name;
    }

    /** See {@link StardustClient#address}. */
    public InetSocketAddress address(int guestPort) {
        return client.address(name, guestPort);
    }

    /** See {@link StardustClient#awaitPort}. */
    public InetSocketAddress awaitPort(int guestPort) {
        return client.awaitPort(name, guestPort);
    }

    /** Removes the clone and its disks, also in an interrupted thread. Does nothing if the clone is already gone. */
    @Override
    public void close() {
        boolean interrupted = Thread.interrupted();
        try {
            if (client.idOf(name).equals(id)) {
                client.remove(name);
            }
        } catch (StardustException e) {
            if (e.code() != Code.NOT_FOUND) {
                throw e;
            }
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    @Override
    public String toString() {
        return name;
    }
}
