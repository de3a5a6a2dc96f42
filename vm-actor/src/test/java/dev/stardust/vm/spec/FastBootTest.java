package dev.stardust.vm.spec;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class FastBootTest {
    private static Boot boot(String fields) throws SpecException {
        return DeploymentSpec.parse("d.yaml", "{name: d, vms: [{name: a, " + fields + "}]}")
                .vms()
                .get(0)
                .boot();
    }

    @Test
    void switchesAreIndependent() throws SpecException {
        Boot usual = boot("image: x");
        for (FastBoot turned : FastBoot.values()) {
            assertEquals(turned == FastBoot.CACHED_BOOT_STATE, turned.isOn(usual));
            Boot boot = boot("image: x, args: [a], cmdline: mine, fastBoot: {" + turned.field() + ": "
                    + !turned.isOn(usual) + "}");
            for (FastBoot each : FastBoot.values()) {
                assertEquals(each == turned, each.isOn(boot) != each.isOn(usual), each + " after " + turned);
            }
            assertTrue(boot.args().endsWith(" mine"), "later words count");
        }
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "image: x, fastBoot: {paralel: true}|did you mean parallel",
                "kernel: /k, fastBoot: {}|Linux booted from an image"
            })
    void rejectsSettingsWithoutEffect(String fields, String words) {
        String why = assertThrows(SpecException.class, () -> boot(fields)).getMessage();
        assertTrue(why.contains(words), why);
    }
}
