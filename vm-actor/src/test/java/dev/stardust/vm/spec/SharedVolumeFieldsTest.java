package dev.stardust.vm.spec;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class SharedVolumeFieldsTest {
    private static final String MEDIA = "volumes: [{name: media, path: /media, shared: true";

    private static List<VmSpec> parse(String entries) {
        return DeploymentSpec.parse("shop.yaml", "name: shop\nprefix: true\nvms: [" + entries + "]")
                .vms();
    }

    @Test
    void replicasAndOtherEntriesUseOneServerWhichStartsFirst() {
        List<VmSpec> vms = parse("{name: web, count: 2, " + MEDIA + ", size: 1GiB}]}, {name: job, " + MEDIA
                + ", readOnly: true, subpath: a/b}]}");

        assertEquals(
                List.of(List.of("shop-media-nfs"), List.of("shop-web-1", "shop-web-2", "shop-job")),
                new StartOrder(vms.stream().map(VmSpec::rules))
                        .stages(vms, VmSpec::rules).stream()
                                .map(stage -> stage.stream().map(VmSpec::name).toList())
                                .toList());
        assertEquals(
                List.of(new VolumeMount("shop-media", "/export/volume", false, 1024, null, null, true, null)),
                vms.get(0).extras().volumes());
        assertEquals(
                List.of(new SharedMount("shop-media", "shop-media-nfs", "/media", "a/b", true, false)),
                vms.get(3).extras().shares());
        assertEquals(vms.get(1).extras().shares(), vms.get(2).extras().shares());
    }

    @Test
    void refusesWhatCannotWork() {
        Map.of(
                        "{name: a, " + MEDIA + "}]}, {name: b, volumes: [{name: media, path: /m}]}",
                        "needs 'shared: true' too",
                        "{name: a, image: x, runtime: container, " + MEDIA + "}]}",
                        "a container cannot mount",
                        "{name: a, ports: ['80:80'], " + MEDIA + "}]}",
                        "only NAT",
                        "{name: a, " + MEDIA + ", subpath: a/../..}]}",
                        "a relative path",
                        "{name: a, " + MEDIA + ", durability: local}]}",
                        "always replicated",
                        "{name: media-nfs, " + MEDIA + "}]}",
                        "needs the name shop-media-nfs",
                        "{name: a, ulimits: {nofile: '9:1'}}",
                        "exceeds its hard limit",
                        "{name: a, sysctls: {net/../../x: 1}}",
                        "a kernel setting")
                .forEach((entries, part) -> {
                    String message = assertThrows(SpecException.class, () -> parse(entries))
                            .getMessage();
                    assertTrue(message.contains(part), message);
                });
    }
}
