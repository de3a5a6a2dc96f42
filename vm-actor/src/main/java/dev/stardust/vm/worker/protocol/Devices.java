package dev.stardust.vm.worker.protocol;

import com.fasterxml.jackson.annotation.JsonAnyGetter;
import com.fasterxml.jackson.annotation.JsonAnySetter;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.vm.spec.device.DeviceKind;
import dev.stardust.vm.spec.device.DeviceKinds;
import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.spec.device.SharedDirectory;
import java.io.IOException;
import java.util.List;
import java.util.Map;

/**
 * The devices of a machine other than its disks.
 *
 * @param nics network interfaces
 * @param folders shared host directories
 * @param others the host's settings for the remaining devices, keyed by {@link DeviceKind#key}
 */
public record Devices(
        List<Nic> nics,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) List<SharedDirectory> folders,
        @JsonAnyGetter @JsonAnySetter Map<String, JsonNode> others) {
    /** No device. */
    public static final Devices NONE = new Devices(List.of(), Map.of());

    public Devices {
        nics = nics == null ? List.of() : List.copyOf(nics);
        folders = folders == null ? List.of() : List.copyOf(folders);
        others = DeviceKinds.known(others);
    }

    /** Creates a device list without host directories. */
    public Devices(List<Nic> nics, Map<String, JsonNode> others) {
        this(nics, List.of(), others);
    }

    /** Whether the machine connects to sockets of other programs on the host. */
    public boolean connects() {
        return nics.stream().anyMatch(nic -> nic.socket() != null)
                || !folders.isEmpty()
                || DeviceKinds.ALL.stream()
                        .anyMatch(kind -> others.containsKey(kind.key()) && kind.connects(others.get(kind.key())));
    }

    /** Creates a device. */
    @FunctionalInterface
    public interface Maker {
        void make(DeviceKind kind, JsonNode settings) throws IOException;
    }

    /** Calls {@code maker} for each device in {@link #others}, in slot order. */
    public void forEachOther(Maker maker) throws IOException {
        for (DeviceKind kind : DeviceKinds.ALL) {
            if (others.containsKey(kind.key())) {
                maker.make(kind, others.get(kind.key()));
            }
        }
    }
}
