//! The write-ahead log: one checksummed frame for each commit, in two files.
//!
//! A frame's header has its generation and its position among all frames since the store was opened
//! (eight bytes each, little endian), the length of its content, and a CRC-32 of these (four bytes
//! each). The content follows, and then a CRC-32 of the whole frame. Schema 7 has zeros in place of
//! the header's checksum.
//!
//! A file is written from its beginning again with each generation, because a sync is several times
//! faster if the file has not grown. What earlier generations have left is ignored.
//!
//! A crash can tear the last frame. Two rules tell that from damage:
//!
//! 1. Once a frame is durable, an empty one follows it as an *end mark*, which the next frame
//!    overwrites. So a frame that is damaged has a whole one after it, and a torn one has not.
//! 2. A file has durable room for a frame and its end mark before the frame is begun. So a file
//!    that ends within them was cut short.

use memchr::memmem;
use redb::StorageBackend;

use super::StoreError;

const HEADER_BYTES: usize = 24;
const CHECKSUM_BYTES: usize = 4;
const EMPTY_FRAME_BYTES: usize = HEADER_BYTES + CHECKSUM_BYTES;
/// A frame with more content is written in parts, because a copy could take tens of megabytes.
const JOINED_BYTES_MAX: usize = 16 << 10;
/// A file grows in steps of this size.
const GROWTH_BYTES: u64 = 128 << 10;
/// The first schema whose logs keep the two rules.
const SCHEMA_WITH_RULES: u32 = 8;

/// The two files, which generations use in turn.
#[derive(Debug)]
pub(super) struct Log([LogFile; 2]);

/// Where a frame belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FrameId {
    pub(super) generation: u64,
    pub(super) position: u64,
}

impl Log {
    pub(super) fn new(files: [Box<dyn StorageBackend>; 2]) -> Result<Self, StoreError> {
        let [first, second] = files.map(LogFile::new);
        Ok(Self([first?, second?]))
    }

    /// The commits of the generation `first` and of the next one, in a store of this schema.
    pub(super) fn commits(&self, first: u64, schema: u32) -> Result<Vec<Vec<u8>>, StoreError> {
        let older = self.frames(first, schema)?;
        let newer = self.frames(first.wrapping_add(1), schema)?;
        let after_older = older.last().map(|frame| frame.position.wrapping_add(1));
        let has_gap = newer.first().is_some_and(|frame| Some(frame.position) != after_older);
        if older.is_empty() || has_gap {
            let reason = "commits are missing, or the file is from another time than the tables";
            return Err(StoreError::LogDamaged { file: file_of(first), reason });
        }
        Ok(older.into_iter().chain(newer).map(|frame| frame.content).collect())
    }

    /// Gives both files a length, so that one which is empty later is known to be damaged.
    pub(super) fn prepare(&mut self) -> Result<(), StoreError> {
        self.0.iter_mut().try_for_each(|file| file.grow(0))
    }

    /// Makes the next frame of a generation the first of its file.
    pub(super) const fn rewind(&mut self, generation: u64) {
        self.0[file_of(generation)].end = 0;
    }

    /// Appends a frame and waits until it is durable.
    pub(super) fn append(&mut self, id: FrameId, content: &[u8]) -> Result<(), StoreError> {
        let file = &mut self.0[file_of(id.generation)];
        let end = file.end + (EMPTY_FRAME_BYTES + content.len()) as u64;
        if end + EMPTY_FRAME_BYTES as u64 > file.len {
            file.grow(end)?;
        }
        file.write_frame(id, content)?;
        file.backend.sync_data().map_err(StoreError::from_io)?;
        file.end = end;
        // The end mark needs no sync. A killed process leaves it, and the system writes it soon.
        file.write_frame(id, &[])
    }

    /// The frames of a generation, up to the last whole one.
    fn frames(&self, generation: u64, schema: u32) -> Result<Vec<Frame>, StoreError> {
        let file = &self.0[file_of(generation)];
        let damaged = |reason| Err(StoreError::LogDamaged { file: file_of(generation), reason });
        let mut bytes = vec![0; file.len as usize];
        file.backend.read(0, &mut bytes).map_err(StoreError::from_io)?;
        let mut rest = bytes.as_slice();
        let mut frames = Vec::new();
        while let Some(frame) = Frame::parse(rest, generation) {
            rest = &rest[EMPTY_FRAME_BYTES + frame.content.len()..];
            frames.push(frame);
        }
        let lacks_room =
            schema >= SCHEMA_WITH_RULES && rest.len() < room_after(frames.last(), rest, generation);
        if lacks_room || !file.len.is_multiple_of(GROWTH_BYTES) {
            return damaged("the file was cut short");
        }
        let is_whole = |start| Frame::parse(&rest[start..], generation).is_some();
        if memmem::find_iter(rest, &generation.to_le_bytes()).any(is_whole) {
            return damaged("a commit does not match its checksum");
        }
        Ok(frames)
    }
}

const fn file_of(generation: u64) -> usize {
    (generation % 2) as usize
}

/// How many bytes rule 2 leaves in the `rest` of a file, which follows its `last` whole frame.
fn room_after(last: Option<&Frame>, rest: &[u8], generation: u64) -> usize {
    let begun = parse_header(rest, generation).filter(|(id, len)| {
        // A torn header can have any length.
        rest.starts_with(&header(*id, *len))
    });
    match (begun, last) {
        // A torn end mark.
        (Some((_, 0)), _) => EMPTY_FRAME_BYTES,
        (Some((_, len)), _) => 2 * EMPTY_FRAME_BYTES + len as usize,
        (None, Some(last)) if last.content.is_empty() => 0,
        (None, _) => EMPTY_FRAME_BYTES,
    }
}

/// One file, and how far the current generation has come in it.
#[derive(Debug)]
struct LogFile {
    backend: Box<dyn StorageBackend>,
    len: u64,
    end: u64,
}

impl LogFile {
    fn new(backend: Box<dyn StorageBackend>) -> Result<Self, StoreError> {
        let len = backend.len().map_err(StoreError::from_io)?;
        Ok(Self { backend, len, end: 0 })
    }

    /// Makes durable room for frames up to `end`, and for their end mark.
    fn grow(&mut self, end: u64) -> Result<(), StoreError> {
        let zeros_start = self.len.max(end);
        self.len = self.len.max(end + EMPTY_FRAME_BYTES as u64).next_multiple_of(GROWTH_BYTES);
        self.backend.set_len(self.len).map_err(StoreError::from_io)?;
        // The zeros make the file system allocate the space now.
        let zeros = vec![0; (self.len - zeros_start) as usize];
        self.backend.write(zeros_start, &zeros).map_err(StoreError::from_io)?;
        self.backend.sync_data().map_err(StoreError::from_io)
    }

    fn write_frame(&self, id: FrameId, content: &[u8]) -> Result<(), StoreError> {
        let len = u32::try_from(content.len()).expect("a commit has less than 4 GiB");
        let header = header(id, len);
        let mut checksum = crc32fast::Hasher::new();
        checksum.update(&header);
        checksum.update(content);
        let parts = [&header, content, &checksum.finalize().to_le_bytes()];
        let joined = (content.len() <= JOINED_BYTES_MAX).then(|| parts.concat());
        let mut offset = self.end;
        for part in joined.as_deref().map_or(parts.to_vec(), |frame| vec![frame]) {
            self.backend.write(offset, part).map_err(StoreError::from_io)?;
            offset += part.len() as u64;
        }
        Ok(())
    }
}

struct Frame {
    /// An end mark has the position of the frame before it.
    position: u64,
    content: Vec<u8>,
}

impl Frame {
    /// The frame with which `bytes` begin, if it is whole.
    fn parse(bytes: &[u8], generation: u64) -> Option<Self> {
        let (id, len) = parse_header(bytes, generation)?;
        let (frame, rest) = bytes.split_at_checked(HEADER_BYTES + len as usize)?;
        let is_whole = rest.starts_with(&crc32fast::hash(frame).to_le_bytes());
        is_whole.then(|| Self { position: id.position, content: frame[HEADER_BYTES..].to_vec() })
    }
}

fn header(id: FrameId, len: u32) -> Vec<u8> {
    let mut header = [id.generation, id.position].map(u64::to_le_bytes).concat();
    header.extend(len.to_le_bytes());
    header.extend(crc32fast::hash(&header).to_le_bytes());
    header
}

/// The id and the length in the header with which `bytes` begin. No checksum is compared.
fn parse_header(bytes: &[u8], generation: u64) -> Option<(FrameId, u32)> {
    let rest = bytes.strip_prefix(&generation.to_le_bytes())?;
    let (&position, rest) = rest.split_first_chunk()?;
    let (&len, _) = rest.split_first_chunk()?;
    let id = FrameId { generation, position: u64::from_le_bytes(position) };
    Some((id, u32::from_le_bytes(len)))
}

#[cfg(test)]
mod tests {
    use redb::backends::InMemoryBackend;

    use super::*;
    use crate::store::SCHEMA;

    const GENERATION: u64 = 6;

    /// A log with commits of these lengths, after longer ones of an older generation.
    fn log(lengths: &[usize]) -> Log {
        let files = [(); 2].map(|()| Box::new(InMemoryBackend::new()) as Box<dyn StorageBackend>);
        let mut log = Log::new(files).expect("memory has a length");
        log.prepare().expect("prepared");
        for (generation, lengths) in [(GENERATION - 2, &[100, 100][..]), (GENERATION, lengths)] {
            log.rewind(generation);
            for (position, len) in (0..).zip(lengths) {
                log.append(FrameId { generation, position }, &vec![7; *len]).expect("appended");
            }
        }
        log
    }

    /// The lengths of the log's commits without the end mark, or the reason why it is damaged.
    fn read(log: &Log) -> Result<Vec<usize>, &'static str> {
        match log.commits(GENERATION, SCHEMA) {
            Ok(commits) => Ok(commits.iter().map(Vec::len).filter(|len| *len > 0).collect()),
            Err(StoreError::LogDamaged { reason, .. }) => Err(reason),
            Err(error) => panic!("{error}"),
        }
    }

    fn invert(log: &Log, offset: usize) {
        let mut byte = [0];
        log.0[0].backend.read(offset as u64, &mut byte).expect("read");
        log.0[0].backend.write(offset as u64, &[!byte[0]]).expect("written");
    }

    fn cut(log: &mut Log, file: usize, len: u64) {
        log.0[file].backend.set_len(len).expect("cut");
        log.0[file].len = len;
    }

    #[test]
    fn a_changed_byte_in_any_durable_commit_is_damage() {
        let log = log(&[10, 10, 10]);
        assert_eq!(read(&log), Ok(vec![10, 10, 10]));
        for offset in 0..3 * (EMPTY_FRAME_BYTES + 10) {
            invert(&log, offset);
            assert_eq!(read(&log), Err("a commit does not match its checksum"), "byte {offset}");
            invert(&log, offset);
        }
    }

    #[test]
    fn a_torn_commit_without_an_end_mark_is_dropped() {
        let log = log(&[10, 10, 10]);
        let frame_bytes = EMPTY_FRAME_BYTES + 10;
        invert(&log, 3 * frame_bytes);
        assert_eq!(read(&log), Ok(vec![10, 10, 10]));
        for offset in 2 * frame_bytes..3 * frame_bytes {
            invert(&log, offset);
            assert_eq!(read(&log), Ok(vec![10, 10]), "byte {offset}");
            invert(&log, offset);
        }
    }

    #[test]
    fn a_file_that_is_cut_where_it_once_ended_is_damaged() {
        let step = GROWTH_BYTES as usize;
        // The second frame begins shortly before the cut, at it, or after it.
        for first in step - 3 * EMPTY_FRAME_BYTES..step {
            let mut log = log(&[first, 100]);
            cut(&mut log, 0, GROWTH_BYTES);
            assert_eq!(read(&log), Err("the file was cut short"), "{first} bytes");
        }
    }

    #[test]
    fn a_full_file_is_whole_and_one_of_another_length_is_not() {
        let full = GROWTH_BYTES as usize - 2 * EMPTY_FRAME_BYTES;
        assert_eq!(read(&log(&[full])), Ok(vec![full]));
        for (file, len) in [(0, 0), (0, 400), (1, 0), (1, GROWTH_BYTES - 1)] {
            let mut log = log(&[10]);
            cut(&mut log, file, len);
            assert_eq!(read(&log), Err("the file was cut short"), "file {file} has {len} bytes");
        }
    }
}
