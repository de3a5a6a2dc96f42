package dev.stardust.vm.catalog;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Op;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import java.util.Locale;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** What {@code stardust cluster set} sets. */
public enum ClusterSetting {
    /** Whether VMs move by themselves. */
    REBALANCE("on", "on|off", "on or off"),
    /** How long a VM has run on its host before it may. */
    REBALANCE_AFTER("300", "[1-9][0-9]{0,5}", "a number of seconds"),
    /** Whether space is given back unasked. */
    COLLECT("on", "on|off", "on or off"),
    /** How long it is between two of these, and each waits before it frees anything. */
    COLLECT_AFTER("1200", "[1-9][0-9]{0,5}", "a number of seconds"),
    /** How long a voter is dead before a listener gets its vote. */
    VOTER_AFTER("600", "[1-9][0-9]{0,5}", "a number of seconds"),
    /** The CPU that VMs are made with which name no level. */
    CPU_BASELINE("host", String.join("|", CpuTemplate.labels()), "one of " + String.join(", ", CpuTemplate.labels()));

    private final String usual;
    private final String values;
    private final String rule;

    ClusterSetting(String usual, String values, String rule) {
        this.usual = usual;
        this.values = values;
        this.rule = rule;
    }

    /** The one of that name; fails with USAGE. */
    public static ClusterSetting named(String name) {
        return Stream.of(values())
                .filter(setting -> setting.label().equals(name))
                .findFirst()
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.USAGE,
                        "there is no setting '" + name + "', only "
                                + Stream.of(values()).map(ClusterSetting::label).collect(Collectors.joining(", "))));
    }

    /** The name that users see. */
    public String label() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /** What sets it; fails with USAGE. */
    public Op set(String value) {
        if (!value.matches(values)) {
            throw new ClusterException(ErrorCode.USAGE, label() + " is " + rule + ", not '" + value + "'");
        }
        return Kind.SETTINGS.put(label(), value);
    }

    /** What it is. */
    public String in(Picture picture) {
        return picture.find(Kind.SETTINGS, label()).orElse(usual);
    }

    /** Of one that is on or off. */
    public boolean isOn(Picture picture) {
        return in(picture).equals("on");
    }

    /** Of one that is a time. */
    public long ms(Picture picture) {
        return TimeUnit.SECONDS.toMillis(Long.parseLong(in(picture)));
    }
}
