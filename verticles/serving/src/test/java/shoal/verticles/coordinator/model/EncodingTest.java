package shoal.verticles.coordinator.model;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static shoal.codec.wire.ActivationType.F16_SCALED;
import static shoal.codec.wire.ActivationType.F32;

import java.io.IOException;
import org.junit.jupiter.api.Test;
import shoal.engine.arch.Architectures;
import shoal.engine.model.ModelFile;
import shoal.engine.model.ModelLayout;
import shoal.verticles.TinyModels;

class EncodingTest {

    @Test
    void rowsWithTokenIdsAreNotRounded() throws IOException {
        try (ModelFile file = ModelFile.open(TinyModels.file("deepseek4"))) {
            ModelLayout layout = Architectures.layout(file.header());
            assertEquals(F32, ServedModel.encoding(F16_SCALED, layout, 1));
            assertEquals(
                    F16_SCALED,
                    ServedModel.encoding(
                            F16_SCALED,
                            layout,
                            Architectures.config(file.header()).layers() - 1));
        }
    }
}
