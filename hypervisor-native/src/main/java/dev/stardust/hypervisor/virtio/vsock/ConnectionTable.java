package dev.stardust.hypervisor.virtio.vsock;

import dev.stardust.hypervisor.libc.MappedMemory;
import org.agrona.collections.Long2ObjectHashMap;

/**
 * A fixed-size table of vsock connections, with a round-robin queue of those that have data for the guest. The most
 * recently freed slot is reused first, which keeps the resident memory small.
 */
final class ConnectionTable implements AutoCloseable {
    private final MappedMemory buffers;
    private final VsockConnection[] places;
    private final int[] free;
    private int freeCount;
    private final int[] turns;
    private int firstTurn;
    private int turnCount;
    private final Long2ObjectHashMap<VsockConnection> byPorts = new Long2ObjectHashMap<>();

    ConnectionTable(int capacity) {
        buffers = MappedMemory.anonymous((long) capacity * VsockConnection.WINDOW_BYTES);
        places = new VsockConnection[capacity];
        free = new int[capacity];
        turns = new int[capacity];
        for (int i = 0; i < capacity; i++) {
            free[i] = capacity - 1 - i;
        }
        freeCount = capacity;
    }

    static long key(int hostPort, int guestPort) {
        return (long) hostPort << Integer.SIZE | Integer.toUnsignedLong(guestPort);
    }

    static int hostPort(long key) {
        return (int) (key >>> Integer.SIZE);
    }

    static int guestPort(long key) {
        return (int) key;
    }

    boolean isFull() {
        return freeCount == 0;
    }

    /** Returns the number of connections in any state. */
    int size() {
        return places.length - freeCount;
    }

    /** Takes a free slot. The connection can be looked up by its ports after {@link #register}. */
    VsockConnection take() {
        int place = free[--freeCount];
        if (places[place] == null) {
            places[place] = new VsockConnection(place, buffers.address() + (long) place * VsockConnection.WINDOW_BYTES);
        }
        return places[place];
    }

    /** Registers a connection under its ports. */
    void register(VsockConnection connection) {
        byPorts.put(key(connection.hostPort(), connection.guestPort()), connection);
    }

    /** Unregisters a connection, so that its ports can be reused. */
    void unregister(VsockConnection connection) {
        long key = key(connection.hostPort(), connection.guestPort());
        if (byPorts.get(key) == connection) {
            byPorts.remove(key);
        }
    }

    /** The connection of these ports, or null. */
    VsockConnection find(int hostPort, int guestPort) {
        return byPorts.get(key(hostPort, guestPort));
    }

    /** Returns the connection in a slot, which may be free. */
    VsockConnection at(int place) {
        return places[place];
    }

    /** Closes a connection's socket and frees its slot. */
    void free(VsockConnection connection) {
        unregister(connection);
        connection.free();
        free[freeCount++] = connection.place();
    }

    /** Schedules a connection to send to the guest, if it has data and is not already scheduled. */
    void queue(VsockConnection connection) {
        if (!connection.queued() && connection.prepare()) {
            connection.queued(true);
            turns[(firstTurn + turnCount++) % turns.length] = connection.place();
        }
    }

    boolean hasTurns() {
        return turnCount > 0;
    }

    /** Dequeues the next scheduled connection, which may have been closed since it was queued. */
    VsockConnection nextTurn() {
        VsockConnection connection = places[turns[firstTurn]];
        firstTurn = (firstTurn + 1) % turns.length;
        turnCount--;
        connection.queued(false);
        return connection;
    }

    /** Closes all connections. */
    void clear() {
        for (VsockConnection connection : places) {
            if (connection != null) {
                if (connection.state() != VsockConnection.State.FREE) {
                    free(connection);
                }
                connection.queued(false);
            }
        }
        firstTurn = 0;
        turnCount = 0;
    }

    @Override
    public void close() {
        clear();
        buffers.close();
    }
}
