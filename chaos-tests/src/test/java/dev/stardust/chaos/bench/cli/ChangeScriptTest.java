package dev.stardust.chaos.bench.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chaos.bench.cli.ChangeScript.Step;
import dev.stardust.ops.cli.root.AllCommands;
import dev.stardust.ops.client.StardustClient;
import java.lang.reflect.Modifier;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class ChangeScriptTest {
    private final List<String> operations = Stream.concat(
                    AllCommands.names().stream(),
                    Stream.of(StardustClient.class.getDeclaredMethods())
                            .filter(method -> Modifier.isPublic(method.getModifiers())
                                    && !Modifier.isStatic(method.getModifiers()))
                            .map(method -> ClientCalls.PREFIX + method.getName()))
            .toList();

    private final List<String> lines = Stream.concat(
                    Stream.of(ChangeScript.values())
                            .flatMap(script -> script.steps().stream())
                            .filter(Step::timed)
                            .map(Step::text),
                    ChangeScript.lines("unmeasured.txt").stream()
                            .flatMap(line -> Stream.of(line.split(": ", 2)[1].split(", "))))
            .toList();

    @Test
    void everyOperationIsTimedOrOmittedWithAReason() {
        assertEquals(
                List.of(),
                operations.stream()
                        .filter(operation -> lines.stream().noneMatch(line -> runs(line, operation)))
                        .toList(),
                "add these to a script of 'bench cli', or to its unmeasured.txt");
    }

    @Test
    void everyLineNamesAnOperation() {
        assertEquals(
                List.of(),
                lines.stream()
                        .filter(line -> operations.stream().noneMatch(operation -> runs(line, operation)))
                        .toList());
    }

    @Test
    void failureInAGroupKeepsAllOtherResults() {
        ScriptRun run = failingAt("StardustClient.snapshotDeployment");
        assertEquals(List.of("StardustClient.snapshotDeployment: broken"), run.failures());
        assertEquals(
                List.of(ScriptRun.FAILED),
                run.cells().values().stream().filter(cell -> !cell.equals("7")).toList());
        assertEquals(run.cells().keySet(), failingAt("deploy $vm.yaml").cells().keySet());
    }

    @Test
    void failedSetupSkipsTheRestOfItsScript() {
        assertEquals(
                List.of("7", ScriptRun.FAILED, ScriptRun.SKIPPED),
                failingAt("exec $vm true # after deploy").cells().values().stream()
                        .distinct()
                        .toList());
    }

    private static ScriptRun failingAt(String line) {
        return ScriptRun.of(
                ChangeScript.VM.steps(),
                step -> {
                    if (step.text().equals(line)) {
                        throw new IllegalStateException("broken");
                    }
                    return 7;
                },
                (cell, text) -> {});
    }

    private static boolean runs(String line, String operation) {
        return (line + " ").startsWith(operation + " ");
    }
}
