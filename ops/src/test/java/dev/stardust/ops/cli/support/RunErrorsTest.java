package dev.stardust.ops.cli.support;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;

class RunErrorsTest {
    @Test
    void errorsNameOptionsInsteadOfFields() {
        assertEquals(
                "--memory: too much\n--net or --publish: taken\n--label: x\nVM a: is there\nnothing here",
                RunErrors.typed(
                        "memory: too much\nnetworks[0].ports: taken\nlabels.a: x\nVM a: is there\nnothing here"));
    }
}
