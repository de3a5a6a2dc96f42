package dev.stardust.hypervisor.libc;

import com.sun.management.OperatingSystemMXBean;
import java.lang.management.ManagementFactory;
import java.time.Instant;
import java.util.OptionalLong;
import java.util.UUID;

/** Provides host information through portable Java APIs, for hosts other than Linux. */
final class JavaFacts implements HostFacts {
    /** Java exposes no boot id, so each process gets a random one. At worst a restart is mistaken for a reboot. */
    private final String bootId = UUID.randomUUID().toString();

    @Override
    public String bootId() {
        return bootId;
    }

    @Override
    public long memoryMib() {
        return ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class).getTotalMemorySize() >> 20;
    }

    @Override
    public String processor() {
        return System.getProperty("os.arch");
    }

    @Override
    public OptionalLong startOf(long pid) {
        return ProcessHandle.of(pid).flatMap(process -> process.info().startInstant()).stream()
                .mapToLong(Instant::toEpochMilli)
                .findAny();
    }
}
