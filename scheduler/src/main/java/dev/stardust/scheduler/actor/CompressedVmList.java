package dev.stardust.scheduler.actor;

import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.catalog.VmEntry;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;

/** Encodes the VMs of a deploy, their changes or its options as compressed JSON. */
final class CompressedVmList {
    /** A limit on the decompressed size, far above the size of a cluster state transaction. */
    private static final int MOST_BYTES = 32 << 20;

    private CompressedVmList() {}

    static byte[] of(List<?> vms) {
        ByteArrayOutputStream packed = new ByteArrayOutputStream();
        try (GZIPOutputStream out = new GZIPOutputStream(packed)) {
            out.write(Json.write(vms).getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return packed.toByteArray();
    }

    /** Decodes a list of VMs. Throws {@link IllegalArgumentException} if the data is invalid or too large. */
    static List<VmEntry> open(byte[] packed) {
        return open(packed, VmEntry[].class);
    }

    static List<VmChange> changes(byte[] packed) {
        return open(packed, VmChange[].class);
    }

    static DeployOptions options(byte[] packed) {
        return open(packed, DeployOptions[].class).get(0);
    }

    static <T> List<T> open(byte[] packed, Class<T[]> type) {
        try (GZIPInputStream in = new GZIPInputStream(new ByteArrayInputStream(packed))) {
            byte[] json = in.readNBytes(MOST_BYTES);
            if (json.length == MOST_BYTES) {
                throw new IllegalArgumentException("the settings of the deployment's VMs add up to more than "
                        + (MOST_BYTES >> 20) + " MiB: split it into several deployments");
            }
            return List.of(Json.read(new String(json, StandardCharsets.UTF_8), type));
        } catch (IOException e) {
            throw new IllegalArgumentException("cannot decode the list of VMs: " + e.getMessage(), e);
        }
    }
}
