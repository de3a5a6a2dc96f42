package dev.stardust.cluster.stream;

import io.aeron.AeronCounters;
import org.agrona.concurrent.status.CountersReader;

/** Finds the clients of a media driver that cannot wake it, such as workers. Thread-safe. */
final class DriverClients {
    private volatile CountersReader counters;
    private volatile long wakingClientId = -1;

    /** Sets the counters of the driver, once it runs; null before the driver is replaced. */
    void watch(CountersReader driverCounters) {
        counters = driverCounters;
    }

    /** Names the one client that reports its use of streams to the driver. */
    void setWakingClient(long id) {
        wakingClientId = id;
    }

    /** Whether any other client is connected. A client has a heartbeat counter from its first command on. */
    boolean needPolling() {
        CountersReader all = counters;
        for (int id = 0; all != null && id <= all.maxCounterId(); id++) {
            int state = all.getCounterState(id);
            if (state == CountersReader.RECORD_UNUSED) {
                break;
            }
            if (state == CountersReader.RECORD_ALLOCATED
                    && all.getCounterTypeId(id) == AeronCounters.DRIVER_HEARTBEAT_TYPE_ID
                    && all.getCounterRegistrationId(id) != wakingClientId) {
                return true;
            }
        }
        return false;
    }
}
